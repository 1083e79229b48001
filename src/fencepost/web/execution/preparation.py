"""Loads the rows on which a request is examined, and makes sure that it does there what it did in its test."""

import contextlib
from collections.abc import Collection, Iterator, Mapping
from typing import cast

from fencepost.base.text import listed
from fencepost.storage.postgres.backend import PostgresBackend
from fencepost.web.data.obstacles import FailsAlone, Mismatch, NotExamined, Unsuitable, WrongTypes
from fencepost.web.data.options import Declarations
from fencepost.web.data.recordings import TableRows
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.first_use import does_the_same, first_use_guesses
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.replay.messages import EffectKind


@contextlib.contextmanager
def testbed_with(copy: Copy, rows: Mapping[str, TableRows], declarations: Declarations) -> Iterator[Testbed]:
    copy.load(rows)
    with copy.database.seed() as seed:
        yield Testbed(seed, rows, declarations)


@contextlib.contextmanager
def resuming(copy: Copy, testbed: Testbed) -> Iterator[None]:
    """Go on with a testbed whose context has ended, although the copy has had other rows since."""
    copy.load(testbed.rows)
    with copy.database.seed() as seed:
        seed.backend.learn_from(cast("PostgresBackend", testbed.seed.backend))
        testbed.seed = seed
        yield


@contextlib.contextmanager
def usual_testbed(copy: Copy, part: ActorPart, declarations: Declarations) -> Iterator[tuple[Testbed, RequestRun]]:
    """Yield a testbed with the rows of the test and those that are created on first use, and a run of the request."""
    rows = part.replayer.recording.snapshot.tables
    with testbed_with(copy, rows, declarations) as testbed:
        once = testbed.run(part)
        if obstacle := obstacle_of(once, part):
            raise wrong_types_of(once, copy) or obstacle
        guesses = first_use_guesses(once, part)
        if not guesses:
            yield testbed, once
            return
    for singletons in guesses:
        with testbed_with(copy, {**rows, **singletons}, declarations) as testbed:
            with_singletons = None
            with contextlib.suppress(NotExamined):  # the rows may lead the request elsewhere
                with_singletons = testbed.run(part)
            if with_singletons and does_the_same(once, with_singletons, singletons):
                yield testbed, with_singletons
                return
    with testbed_with(copy, rows, declarations) as testbed:
        yield testbed, testbed.run(part)


def obstacle_of(alone: RequestRun, part: ActorPart) -> NotExamined | None:
    """A replay that misses its purpose would pass every scenario, so it must do what it did in the test."""
    response = alone.results[0].response
    code = part.replayer.recording.code
    if response is not None and response.error:
        return _failure(response.error)
    if response is not None and response.code != code:
        kind = FailsAlone if response.has_failed else Mismatch
        difference = f"{response.says(code)} in its test, but {response.code} when it is replayed on PostgreSQL"
        return _caught_failure(alone) or kind(difference)
    # A refusal may have the same code, and still write a session or a log.
    tables = part.replayer.recording.written_tables
    # If no row has changed, there is no telling which tables a MERGE or a statement with a trigger has tried to write.
    is_undecided = not alone.observation.changed_tables and any(each.effects.is_opaque for each in alone.statements)
    if tables and tables.isdisjoint(_written_tables(alone)) and not is_undecided:
        return _caught_failure(alone) or _unwritten(tables)
    if not alone.observation.changed_tables:  # it has executed the writes of its test, as to save a row unchanged
        return _caught_failure(alone) or Unsuitable("changes no rows when it is replayed on PostgreSQL")
    return None


def omission_of(alone: RequestRun, part: ActorPart) -> NotExamined | None:
    """Return an obstacle if a replay does only a part of what the request did in the test."""
    if any(effect.kind is not EffectKind.MAIL for effect in alone.results[0].effects):
        return None  # the test may have run a task or a function that the replay only records
    recording = part.replayer.recording
    contents = alone.testbed.seed.contents
    created_beforehand = {
        name for name, table in recording.snapshot.tables.items() if contents.get(name) and not table.rows
    }
    tables = recording.written_tables - _written_tables(alone) - created_beforehand
    if not tables:
        return None
    return _caught_failure(alone) or _unwritten(tables)


def wrong_types_of(alone: RequestRun, copy: Copy) -> WrongTypes | None:
    """A column that has become text compares and sorts differently, which can both hide a bug and feign one."""
    effects = [statement.effects for statement in alone.statements]
    for table, column in sorted(copy.wrong_types.items()):
        if any(each.is_opaque or table in each.tables for each in effects):
            return WrongTypes(f"may depend on the column {column}, whose type the copy lacks")
    return None


def _written_tables(run: RequestRun) -> set[str]:
    """A statement may change no row, and a row may be changed by a statement that cannot be analyzed."""
    named = {table for statement in run.statements for table in statement.effects.written_tables}
    return named | set(run.observation.changed_tables)


def _caught_failure(alone: RequestRun) -> FailsAlone | None:
    """Return the error of a statement that the application has caught. A refusal, as of a duplicate, is not one."""
    for statement in alone.statements:
        if statement.response.error and not statement.response.refusal:
            return _failure(statement.response.error)
    return None


def _failure(error: str) -> FailsAlone:
    return FailsAlone(f"fails when it is replayed on PostgreSQL ({error})")


def _unwritten(tables: Collection[str]) -> NotExamined:
    return Mismatch(f"writes {listed(sorted(tables))} in its test, but not when it is replayed on PostgreSQL")
