"""Loads the rows on which a request is examined, and makes sure that it does there what it did in its test."""

import contextlib
from collections.abc import Collection, Iterator, Mapping

from fencepost.base.text import listed
from fencepost.schedules.executions import Gap
from fencepost.storage.database import GENERATED_IDS, Row
from fencepost.storage.sql.catalog import Table
from fencepost.web.data.obstacles import FailsAlone, HiddenCommit, Mismatch, NotExamined, Unsuitable, WrongTypes
from fencepost.web.data.options import Declarations
from fencepost.web.data.recordings import TableRows
from fencepost.web.data.units import UnitKind
from fencepost.web.data.writes import Use
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.changes import inserted_tables
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.replay.messages import EffectKind


@contextlib.contextmanager
def testbed_with(copy: Copy, rows: Mapping[str, TableRows], declarations: Declarations) -> Iterator[Testbed]:
    with copy.seeded(rows) as seed:
        yield Testbed(seed, rows, declarations)


@contextlib.contextmanager
def resuming(copy: Copy, testbed: Testbed) -> Iterator[None]:
    """Go on with a testbed whose context has ended, although the copy has had other rows since."""
    with copy.seeded(testbed.rows) as seed:
        seed.backend.learn_from(testbed.seed.backend)
        testbed.seed = seed
        yield


@contextlib.contextmanager
def usual_testbed(copy: Copy, part: ActorPart, declarations: Declarations) -> Iterator[tuple[Testbed, RequestRun]]:
    """Yield a testbed with the rows of the test and those that are created on first use, and a run of the request."""
    rows = part.replayer.recording.snapshot.tables
    with testbed_with(copy, rows, declarations) as testbed:
        _note_need_for_transaction(testbed, part)
        once = testbed.run(part)
        if obstacle := obstacle_of(once, part):
            raise wrong_types_of(once, copy) or obstacle
        testbed.look_for_dates(part)
        guesses = _first_use_guesses(once, part)
        if not guesses:
            yield testbed, once
            return
    for singletons in guesses:
        with testbed_with(copy, {**rows, **singletons}, declarations) as testbed:
            with_singletons = None
            with contextlib.suppress(NotExamined):  # the rows may lead the request elsewhere
                with_singletons = testbed.run(part)
            if with_singletons and _does_the_same(once, with_singletons, singletons):
                testbed.look_for_dates(part)
                yield testbed, with_singletons
                return
    with testbed_with(copy, rows, declarations) as testbed:
        testbed.look_for_dates(part)
        yield testbed, testbed.run(part)


def _note_need_for_transaction(testbed: Testbed, part: ActorPart) -> None:
    """Give a discovered function the transaction that isolates its test, if it works only within that.

    A function may call ``select_for_update()`` and leave the transaction to its callers, all of which then have one.
    """
    replayer = part.replayer
    is_function = replayer.recording.is_discovered and replayer.recording.kind is UnitKind.FUNCTION
    if is_function and isinstance(obstacle_of(testbed.run(part), part), FailsAlone):
        replayer.needs_transaction = True
        testbed.forget_runs()
        replayer.needs_transaction = obstacle_of(testbed.run(part), part) is None


def obstacle_of(alone: RequestRun, part: ActorPart) -> NotExamined | None:
    """Return an obstacle unless a replay does what its request did in the test. It would pass every scenario."""
    response = alone.results[0].response
    code = part.replayer.recording.code
    if response is not None and response.error and response.code != code:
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
        # The test of a function may provoke a database error, in order to see it handled.
        failure = None if part.replayer.recording.is_discovered else _caught_failure(alone)
        return failure or Unsuitable("changes no rows when it is replayed on PostgreSQL")
    return None


def omission_of(alone: RequestRun, part: ActorPart) -> NotExamined | None:
    """Return an obstacle if a replay does only a part of what the request did in the test."""
    tables = _omitted_tables(alone, part)
    if not tables:
        return None
    return _caught_failure(alone) or _unwritten(tables)


def omitted_writes(alone: RequestRun, part: ActorPart) -> set[Use]:
    """Return the writes behind that obstacle. They are a gap, unless another request has them examined."""
    tables = {table.lower() for table in _omitted_tables(alone, part)}
    return {use for use in part.replayer.recording.writes if use.table.lower() in tables}


def _omitted_tables(alone: RequestRun, part: ActorPart) -> frozenset[str]:
    if any(effect.kind is not EffectKind.MAIL for effect in alone.results[0].effects):
        return frozenset()  # the test may have run a task or a function that the replay only records
    recording = part.replayer.recording
    contents = alone.testbed.seed.contents
    created_beforehand = {
        name for name, table in recording.snapshot.tables.items() if contents.get(name) and not table.rows
    }
    return recording.written_tables - _written_tables(alone) - created_beforehand


def hidden_commit_of(alone: RequestRun) -> HiddenCommit | None:
    if Gap.HIDDEN_COMMIT not in alone.execution.gaps:
        return None
    return HiddenCommit("has a statement that possibly commits by itself, so nothing can race with its writes")


def wrong_types_of(alone: RequestRun, copy: Copy) -> WrongTypes | None:
    """Return an obstacle if a request may use a column whose type the copy lacks.

    A column that has become text compares and sorts differently, which can both hide a bug and feign one.
    """
    effects = [statement.effects for statement in alone.statements]
    for table, column in sorted(copy.wrong_types.items()):
        if any(each.is_opaque or table in each.tables for each in effects):
            return WrongTypes(f"may depend on the column {column}, whose type the copy lacks")
    return None


def _written_tables(run: RequestRun) -> set[str]:
    """Return the tables that a run writes or changes.

    A statement may change no row, and a row may be changed by a statement that cannot be analyzed.
    """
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


def _first_use_guesses(once: RequestRun, part: ActorPart) -> list[dict[str, TableRows]]:
    """Return sets of rows that the request may create only because it is the first, such as a settings singleton.

    In production they exist already. In a test they do not, so every endpoint would seem to race to create them. A
    guess is right if the request does the same when its rows exist.
    """
    seed = once.testbed.seed
    found = {}
    for name in once.observation.changed_tables:
        table = seed.catalog.tables[name]
        rows = [row.values for row in once.observation.added if row.table == name]
        is_only_row = len(rows) == 1 and not seed.contents[name]
        if is_only_row and _is_sought_as_singleton(once, table, name) and not _refers_to_others(table, rows[0]):
            found[name] = TableRows(table.stored_columns, [tuple(map(_without_generated_id, rows[0]))])
    if len(found) > 1:  # one may be what the request is for, such as the first item of a list that it counts
        counts = inserted_tables(once.testbed.run(part, part).changes)
        found = {name: rows for name, rows in found.items() if counts[name] <= 1}
    guesses = [found, *({name: found[name] for name in found.keys() - {wrong}} for wrong in sorted(found))]
    changed = {change.table for change in once.changes}
    return [guess for guess in guesses if guess and changed - guess.keys()]


def _does_the_same(once: RequestRun, with_rows: RequestRun, rows: Mapping[str, TableRows]) -> bool:
    """Return whether a request, with these rows in place, still has its response and all its other changes."""

    def other_tables(run: RequestRun) -> set[str]:
        return {change.table for change in run.changes} - rows.keys()

    if with_rows.observation.changed_tables & rows.keys():
        return False
    return with_rows.outlines == once.outlines and other_tables(with_rows) == other_tables(once)


def _is_sought_as_singleton(once: RequestRun, table: Table, name: str) -> bool:
    """Return whether a request first looks for any row of a table, or for one that a constraint keeps unique.

    A customer who is sought by an address that is not unique is no singleton, even as the first one of the test.
    """
    uses = [each for each in once.statements if name in each.effects.tables]
    if not uses or uses[0].effects.writes:
        return False
    columns = {column for region in uses[0].effects.regions if region.name == name for column, _ in region.where}
    return not columns or any(set(key.columns) <= columns for key in table.unique_keys)


def _refers_to_others(table: Table, row: Row) -> bool:
    """Return whether a row has a parent.

    A row that belongs to a user, like a cart, is created anew for each of them.
    """
    values = dict(zip(table.stored_columns, row, strict=True))
    return any(values.get(column) is not None for key in table.foreign_keys for column in key.columns)


def _without_generated_id(value: str | None) -> str | None:
    return "1" if value and value.isdecimal() and int(value) in GENERATED_IDS else value
