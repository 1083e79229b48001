"""The ways in which a request can be made to compete with itself, and the rows on which it then runs."""

import contextlib
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple, Self

from fencepost.web.data.findings import Scenario
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.results import Competition
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.preparation import testbed_with
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.scenarios.rivals.history import Growth, History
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
    contended: frozenset[str] = frozenset()
    """The tables in which one request reads what the other one writes."""
    twin: Twin | None = None
    scarcity: Scarcity | History | None = None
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
    def shares_only_new_key(self) -> bool:
        rows = RowGraph.before(self.once)
        return self.twin is not None and self.twin.shares_only_new_key(rows, Usage.of(self.once, rows))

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
        return self.scarcity.applied_to(rows) if self.scarcity else rows

    def with_scarcity(self, scarcity: Scarcity | History) -> Self:
        contended = frozenset(measure.table for measure in scarcity.measures)
        return replace(self, contended=contended, scarcity=scarcity, is_guess=True)

    def growth(self, serial: RequestRun) -> Growth:
        """Return what further requests would add, given a run of these two in a row."""
        rows = self.rows
        return Growth.of(rows, Usage.of(self.once, rows), Usage.of(serial, rows), self.twin)

    def shortfall(self, alone: RequestRun, part: ActorPart) -> str | None:
        """Say how a request by itself fails to do with these rows what it does in its test, if it does.

        The target of a redirect may have the name of the user in it, so compare only the code and the tables.
        """
        response = alone.results[0].response
        usual = part.replayer.recording.code
        if response is not None and response.code != usual:
            return f"gets the response {response.code} instead of {usual}"
        # A history has already done what only the first request does.
        tables = self.contended if isinstance(self.scarcity, History) else _changed_tables(self.once)
        missing = tables - alone.observation.changed_tables
        return f"makes no change to {min(missing)}" if missing else None


class PreparedContention(NamedTuple):
    """The testbed of a contention, its two actors, and a run of each by itself."""

    testbed: Testbed
    parts: Sequence[ActorPart]
    alone: Sequence[RequestRun]

    @property
    def serial(self) -> RequestRun:
        return self.testbed.run(*self.parts)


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
            contentions = [plain, *(plain.with_scarcity(each) for each in guesses if each.measure.table in contended)]
            break
    return [*contentions, *map(Contention(once=once).with_scarcity, guess_scarcities(rows, usage))]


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


class UnfitContention(NotExamined):
    """With the rows of a contention, a request does not do what it does in its test."""


@contextlib.contextmanager
def prepared_contention(copy: Copy, part: ActorPart, contention: Contention) -> Iterator[PreparedContention]:
    """Load the rows of a contention.

    Raise ``UnfitContention`` unless each request works by itself, and any scarcity leaves enough for only one of them.
    """
    rows = RowGraph.before(contention.once)
    if contention.twin and (table := contention.twin.ambiguous_table(rows, Usage.of(contention.once, rows))):
        raise UnfitContention(f"it locks its user, who also owns the shared row of {table} in the test")
    with contended_testbed(copy, contention) as testbed:
        twin = contention.twin
        other = replace(part, translation=twin.translation) if twin else part
        _require_scarcity(testbed, [part, other], contention.once, contention)  # one run refutes most guesses
        first = _works_alone(testbed, part, contention)
        other, second = _working_twin(testbed, part, contention, twin) if twin else (part, first)
        _require_scarcity(testbed, [part, other], second, contention)
        yield PreparedContention(testbed, [part, other], [first, second])


@contextlib.contextmanager
def contended_testbed(copy: Copy, contention: Contention) -> Iterator[Testbed]:
    with contextlib.ExitStack() as stack:
        try:
            testbed = stack.enter_context(
                testbed_with(copy, contention.rows.as_tables(), contention.once.testbed.declarations)
            )
        except NotExamined:
            raise UnfitContention("a database constraint does not allow the rows that are needed for that") from None
        testbed.contended = contention.contended
        yield testbed


def _require_scarcity(testbed: Testbed, parts: Sequence[ActorPart], usual: RequestRun, contention: Contention) -> None:
    if contention.scarcity is None:
        return
    serial = testbed.run(*parts)
    if not any(refuses_second(serial, usual, {table}) for table in contention.contended):
        raise UnfitContention(f"no value of {contention.scarcity.name} is enough for just one")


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
    """Return a run of a request by itself, or raise ``UnfitContention`` if it does not work."""
    run = testbed.run(part)
    who = "a copy of the test's user" if part.translation else "the test's user, with the changed rows,"
    if shortfall := contention.shortfall(run, part):
        raise UnfitContention(f"{who} {shortfall}")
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


def scarce_name(contention: Contention) -> str | None:
    """Return the ``table.column`` that a contention has set, or the table that it has filled, if any.

    The rows and the value may differ in each run of a test, so a regression test has only this name.
    """
    return contention.scarcity.name if contention.scarcity else None


def refuses_second(serial: RequestRun, second_alone: RequestRun, tables: Collection[str]) -> bool:
    """Return whether B is refused if it runs after A.

    A refusal may look like success, as with a flash message. The request then leaves the tables alone.
    """
    if serial.outlines[1] != second_alone.outlines[0]:
        return True
    writes = [each for each in serial.statements if each.actor == 1 and each.has_changed_rows]
    return all(statement.effects.written_tables.isdisjoint(tables) for statement in writes)
