"""The ways in which a request can be made to compete with itself, and the rows on which it then runs."""

import contextlib
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from fencepost.web.data.findings import Scenario
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.results import Competition
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.preparation import testbed_with
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.scenarios.rivals.rows import RowGraph, Usage
from fencepost.web.scenarios.rivals.scarcity import Scarcity, guess_scarcities
from fencepost.web.scenarios.rivals.twins import Twin, make_twin
from fencepost.web.scenarios.rivals.users import evidently_owns, is_loaded_first, presumably_owns, requesting_user

NO_USER = "no user or cart was recognized in the queries"
PRESUMED_PRIVATE = "the rows that it writes refer to the test's user, so they were taken to be private, perhaps wrongly"
NOTHING_SHARED = "neither user would read a row that the other one writes"


@dataclass(frozen=True, kw_only=True)
class Contention:
    """A way to make a request compete with itself: as a second user, for the last item, or both."""

    once: RequestRun
    """The request by itself, on the rows of its test."""
    contended: frozenset[str]
    """The tables in which one request reads what the other one writes."""
    twin: Twin | None = None
    scarcity: Scarcity | None = None
    is_guess: bool = True
    """Whether it means nothing if the requests do not work with these rows. Otherwise, that is an obstacle."""

    @property
    def scenario(self) -> Scenario:
        return Scenario.TWO_USERS if self.twin else Scenario.DOUBLE_SUBMIT

    @property
    def competition(self) -> Competition:
        return Competition.LAST_ONE if self.scarcity else Competition.TWO_USERS

    @property
    def has_lock_per_user(self) -> bool:
        rows = RowGraph.before(self.once)
        return self.twin is not None and self.twin.has_own_lock(rows, Usage.of(self.once, rows))

    @property
    def name(self) -> str:
        """A description, such as ``two users with product.stock set to 1``."""
        who = "two users" if self.twin else "one user"
        return f"{who} with {self.scarcity}" if self.scarcity else who

    @property
    def rows(self) -> RowGraph:
        rows = RowGraph.before(self.once)
        if self.twin:
            rows = rows.with_added(self.twin.copies)
        if self.scarcity:
            rows = rows.with_value(self.scarcity.row, self.scarcity.column, self.scarcity.value)
        return rows


class PreparedContention(NamedTuple):
    """The testbed of a contention, its two actors, and a run of each by itself."""

    testbed: Testbed
    parts: Sequence[ActorPart]
    alone: Sequence[RequestRun]


def plan_contentions(once: RequestRun, *, includes_blind_writes: bool = False) -> list[Contention]:
    """Return first the contentions of two users, beginning with the plain one, and then those of a double submit.

    A write without an earlier read is atomic, so it is contended only with ``includes_blind_writes``.
    """
    rows = RowGraph.before(once)
    usage = Usage.of(once, rows)
    if includes_blind_writes:
        usage = replace(usage, statements=[replace(each, reads=each.regions) for each in usage.statements])
    contentions = []
    for twin, is_guess in _twins(rows, usage):
        if contended := frozenset(twin.contended_tables(rows, usage)):
            plain = Contention(once=once, contended=contended, twin=twin, is_guess=is_guess)
            guesses = guess_scarcities(plain.rows, usage, private=twin.originals)
            contentions = [plain, *(_scarce(once, guess, twin) for guess in guesses if guess.contended in contended)]
            break
    return [*contentions, *(_scarce(once, guess, None) for guess in guess_scarcities(rows, usage))]


def why_no_second_user(once: RequestRun) -> str:
    """Explain a plan that has no contention of two users."""
    rows = RowGraph.before(once)
    usage = Usage.of(once, rows)
    user = requesting_user(rows, usage)
    if user is None:
        return NO_USER
    if make_twin(rows, usage, user, evidently_owns(rows, usage)).contended_tables(rows, usage):
        return PRESUMED_PRIVATE
    return NOTHING_SHARED


def _twins(rows: RowGraph, usage: Usage) -> Iterator[tuple[Twin, bool]]:
    """Yield a twin, and then perhaps one that shares more with the test's user. The flag says that it is a guess."""
    user = requesting_user(rows, usage)
    if user is None:
        return
    yield make_twin(rows, usage, user, presumably_owns(usage)), False
    # Only an application that has loaded the twin can refuse it what belongs to the test's user.
    is_stored = any(parent == user for row in usage.written for _, parent in rows.parents(row))
    if is_stored and is_loaded_first(rows, usage, user):
        yield make_twin(rows, usage, user, evidently_owns(rows, usage)), True


def _scarce(once: RequestRun, scarcity: Scarcity, twin: Twin | None) -> Contention:
    return Contention(once=once, contended=frozenset({scarcity.contended}), twin=twin, scarcity=scarcity)


class UnfitContention(NotExamined):
    """With the rows of a contention, a request does not do what it does in its test."""


@contextlib.contextmanager
def prepared_contention(copy: Copy, part: ActorPart, contention: Contention) -> Iterator[PreparedContention]:
    """Load the rows of a contention. Raise ``UnfitContention`` unless each of the two requests works by itself."""
    rows = RowGraph.before(contention.once)
    if contention.twin and (table := contention.twin.ambiguous_table(rows, Usage.of(contention.once, rows))):
        raise UnfitContention(f"it locks its user, who also owns the shared row of {table} in the test")
    with contextlib.ExitStack() as stack:
        try:
            testbed = stack.enter_context(
                testbed_with(copy, contention.rows.as_tables(), contention.once.testbed.declarations)
            )
        except NotExamined:
            raise UnfitContention("a database constraint does not allow the rows that are needed for that") from None
        testbed.contended = contention.contended
        first = _works_alone(testbed, part, contention)
        if contention.twin is None:
            yield PreparedContention(testbed, [part, part], [first, first])
            return
        as_twin, second = _working_twin(testbed, part, contention, contention.twin)
        yield PreparedContention(testbed, [part, as_twin], [first, second])


def _working_twin(
    testbed: Testbed, part: ActorPart, contention: Contention, twin: Twin
) -> tuple[ActorPart, RequestRun]:
    """Return the request of the twin, with the first translation that works, and a run of it."""
    reasons = []
    for translation in (twin.translation, *twin.swaps):
        as_twin = replace(part, translation=translation)
        try:
            return as_twin, _works_as_twin(testbed, as_twin, contention, twin)
        except UnfitContention as reason:
            reasons.append(reason)
    raise reasons[0]


def _works_as_twin(testbed: Testbed, part: ActorPart, contention: Contention, twin: Twin) -> RequestRun:
    run = _works_alone(testbed, part, contention)
    if table := _written_as_original(run, twin):
        raise UnfitContention(f"a copy of the test's user still writes the original user's rows in {table}")
    return run


def _works_alone(testbed: Testbed, part: ActorPart, contention: Contention) -> RequestRun:
    """Return a run of a request by itself, or raise ``UnfitContention`` if it does not work.

    The target of a redirect may have the name of the user in it, so compare only the code and the tables.
    """
    run = testbed.run(part)
    who = "a copy of the test's user" if part.translation else "the test's user, with the changed rows,"
    response, usual = run.results[0].response, part.replayer.recording.code
    if response is not None and response.code != usual:
        raise UnfitContention(f"{who} gets the response {response.code} instead of {usual}")
    if missing := _changed_tables(contention.once) - run.observation.changed_tables:
        raise UnfitContention(f"{who} makes no change to {min(missing)}")
    return run


def _changed_tables(run: RequestRun) -> set[str]:
    return {change.table for change in run.changes if not change.is_timestamp}


def _written_as_original(run: RequestRun, twin: Twin) -> str | None:
    """Return a table in which a run changes a row of the test's user, or adds one, for lack of a translation."""
    rows = RowGraph.before(run)
    usage = Usage.of(run, rows)
    changed = [row for row in usage.changed if row in twin.originals]
    added = [row for row in usage.inserted if any(parent in twin.originals for _, parent in rows.parents(row))]
    return min((row.table for row in changed + added), default=None)


def scarce_column(contention: Contention) -> str | None:
    """Return the ``table.column`` that a contention has lowered, if any.

    The row and the value may differ in each run of a test, so a regression test names only the column.
    """
    scarcity = contention.scarcity
    return f"{scarcity.row.table}.{scarcity.column}" if scarcity else None


@contextlib.contextmanager
def contention_again(
    copy: Copy, part: ActorPart, once: RequestRun, scenario: Scenario, scarce: str | None
) -> Iterator[PreparedContention]:
    """Set up the contention of a finding for its regression test, perhaps after a fix.

    Raise ``NotExamined`` if there is no such contention.
    """
    reason = "nothing that it writes is shared" if scarce is None else f"no value of {scarce} is enough for just one"
    # A fix may have replaced the read with a conditional write, for which the examiner would plan no contention.
    for contention in [*plan_contentions(once), *plan_contentions(once, includes_blind_writes=True)]:
        if contention.scenario is not scenario or scarce_column(contention) != scarce:
            continue
        with contextlib.ExitStack() as stack:
            try:
                prepared = stack.enter_context(prepared_contention(copy, part, contention))
            except UnfitContention as unfit:
                reason = str(unfit)
                continue
            if scarce is None or refuses_second(
                prepared.testbed.run(*prepared.parts), prepared.alone[1], contention.contended
            ):
                yield prepared
                return
    raise UnfitContention(f"cannot be made to compete, because {reason}")


def refuses_second(serial: RequestRun, second_alone: RequestRun, tables: Collection[str]) -> bool:
    """Return whether B is refused if it runs after A.

    A refusal may look like success, as with a flash message. The request then leaves the tables alone.
    """
    if serial.outlines[1] != second_alone.outlines[0]:
        return True
    writes = [each for each in serial.statements if each.actor == 1 and each.has_committed_writes]
    return all(statement.effects.written_tables.isdisjoint(tables) for statement in writes)
