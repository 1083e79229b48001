"""The ways in which a request can be made to compete with itself, and the rows on which it then runs."""

import contextlib
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import NamedTuple

from fencepost.races.observations import TableRow
from fencepost.web.data.findings import Scenario
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.results import NO_USER, Competition
from fencepost.web.data.units import Words
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.changes import without_times
from fencepost.web.execution.database.copies import Copy
from fencepost.web.execution.preparation import testbed_with
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.scenarios.pairs.survey import footprint_of
from fencepost.web.scenarios.rivals.history import Growth, History
from fencepost.web.scenarios.rivals.payloads import with_fresh_key, with_reversed_list, with_shared_name
from fencepost.web.scenarios.rivals.rival import Rival, RivalKind
from fencepost.web.scenarios.rivals.rows import RowGraph, Usage
from fencepost.web.scenarios.rivals.scarcity import Scarcity, guess_scarcities
from fencepost.web.scenarios.rivals.siblings import sibling_rivals
from fencepost.web.scenarios.rivals.twins import Twin, make_twin
from fencepost.web.scenarios.rivals.users import evidently_owns, is_loaded_first, presumably_owns, requesting_user
from fencepost.web.scenarios.rivals.usual_values import UsualValues
from fencepost.web.triage.baseline import refuses_second

PRESUMED_PRIVATE = "the rows that it writes refer to the test's user, so they were taken to be private, perhaps wrongly"
NOTHING_SHARED = "neither user would read a row that the other one writes"

_WHO = {
    None: "one user",
    RivalKind.USER: "two users",
    RivalKind.SIBLING: "two rows",
    RivalKind.FRESH_KEY: "two keys",
    RivalKind.SHARED_NAME: "two keys and one new name",
    RivalKind.USER_WITH_FRESH_KEY: "two users and two keys",
    RivalKind.REVERSED_LIST: "two orders of a list",
}


@dataclass(frozen=True, kw_only=True)
class Contention:
    """A way to make a request compete with itself: with a rival, for the last item, or both."""

    once: RequestRun
    """The request by itself, on the rows of its test."""
    contended: frozenset[str] = frozenset()
    """The tables in which one request reads what the other one writes."""
    rival: Rival | None = None
    """The second request. Without one, the request is sent twice."""
    guesses: Sequence[Scarcity] = ()
    """The scarcities that are worth a try."""
    scarcity: Scarcity | History | None = None
    usual: UsualValues = field(default_factory=UsualValues)
    """What the two requests store without that scarcity."""
    is_guess: bool = True
    """Whether it means nothing if the requests do not work with these rows. Otherwise, that is an obstacle."""

    @property
    def kind(self) -> RivalKind | None:
        return self.rival.kind if self.rival else None

    @property
    def twin(self) -> Twin | None:
        return self.rival if isinstance(self.rival, Twin) else None

    @property
    def scenario(self) -> Scenario:
        if self.rival is None:
            return Scenario.DOUBLE_SUBMIT
        return Scenario.TWO_USERS if self.kind is RivalKind.USER else Scenario.RIVAL

    @property
    def competition(self) -> Competition:
        if self.scarcity:
            return Competition.LAST_ONE
        return Competition.TWO_USERS if self.kind is RivalKind.USER else Competition.RIVAL

    @property
    def has_lock_per_user(self) -> bool:
        rows = RowGraph.before(self.once)
        return self.twin is not None and self.twin.has_own_lock(rows, Usage.of(self.once, rows))

    @property
    def shares_only_new_key(self) -> bool:
        rows = RowGraph.before(self.once)
        return self.twin is not None and self.twin.shares_only_new_key(rows, Usage.of(self.once, rows))

    @property
    def borrows_session(self) -> bool:
        """Whether the rival is for a sibling of the user's own row, and so is another user with the same session."""
        if self.rival is None or self.kind is not RivalKind.SIBLING:
            return False
        return _user_of(self.once) in self.rival.originals

    @property
    def name(self) -> str:
        """A description, such as ``two users with product.stock set to 1``."""
        who = _WHO[self.kind]
        return f"{who} with {self.scarcity}" if self.scarcity else who

    @property
    def rows(self) -> RowGraph:
        rows = RowGraph.before(self.once)
        if self.rival:
            rows = self.rival.applied_to(rows)
        return self.scarcity.applied_to(rows) if self.scarcity else rows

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

    @property
    def interferes(self) -> bool:
        """Whether B responds, writes or acts differently after A than it does by itself.

        A time counts only if neither request sets it by itself, as when the last task done closes its project.
        """
        serial = self.serial
        expected = self.alone[0].changes + self.alone[1].changes
        has_other_result = serial.results[1] != self.alone[1].results[0]  # its response, and the names of its effects
        has_further_changes = bool(serial.changes - expected)
        lacks_changes = bool(without_times(expected - serial.changes))
        return has_other_result or has_further_changes or lacks_changes

    @property
    def accepts_second(self) -> bool:
        """Whether B still does some of its work after A."""
        return not refuses_second(self.serial, self.alone[1], _changed_tables(self.alone[1]))


@dataclass(frozen=True)
class Plenty:
    """A contention without scarcity, and the runs from which further contentions are derived."""

    contention: Contention
    serial: RequestRun
    """A, and then B."""
    alone: Sequence[RequestRun]

    def refuses_second(self, tables: Collection[str]) -> bool:
        return refuses_second(self.serial, self.alone[1], tables)

    @property
    def guesses(self) -> list[Contention]:
        return [self.with_scarcity(each) for each in self.contention.guesses]

    def with_scarcity(self, scarcity: Scarcity | History) -> Contention:
        contended = frozenset(measure.table for measure in scarcity.measures)
        return replace(self.contention, contended=contended, scarcity=scarcity, usual=self._usual, is_guess=True)

    @cached_property
    def _usual(self) -> UsualValues:
        return UsualValues.of(self.alone, self.serial)

    @property
    def growth(self) -> Growth:
        """What further requests would add."""
        plain = self.contention
        rows = plain.rows
        return Growth.of(rows, Usage.of(plain.once, rows), Usage.of(self.serial, rows), plain.rival)

    def with_fresh_keys(self, typed: Words, *, includes_blind_writes: bool = False) -> list[Contention]:
        """Return the contentions in which B has keys of its own, if those of A stop B, and they share more than those.

        The last one has only fresh keys. In the others, B keeps the name of a new row.
        """
        plain = self.contention
        rows = RowGraph.before(plain.once)
        usage = _usage_of(plain.once, includes_blind_writes=includes_blind_writes)
        is_stopped = any(self.refuses_second({row.table}) for row in usage.inserted)
        if plain.kind not in (None, RivalKind.USER) or not is_stopped:
            return []
        fresh = with_fresh_key(plain.rival, plain.rows, usage, self.serial, typed)
        if fresh is None:
            return []
        rivals = [fresh] if plain.rival else [*with_shared_name(fresh, usage), fresh]
        found = (_contention_with(each, plain.once, usage, each.contended_tables(rows, usage)) for each in rivals)
        return list(filter(None, found))


def plan_contentions(once: RequestRun, typed: Words, *, includes_blind_writes: bool = False) -> list[Contention]:
    """Return the contentions without scarcity: two users, a double submit, two rows, and a reversed list."""
    rows = RowGraph.before(once)
    usage = _usage_of(once, includes_blind_writes=includes_blind_writes)
    plan: list[Contention | None] = []
    for twin, is_guess in _twins(rows, usage, _user_of(once)):
        if contention := _contention_with(twin, once, usage, twin.contended_tables(rows, usage)):
            plan.append(replace(contention, is_guess=is_guess))
            break
    plan.append(Contention(once=once, guesses=guess_scarcities(rows, usage)))

    locked_in_turn = footprint_of(once).locked_in_turn & rows.tables.keys()
    siblings = sibling_rivals(rows, usage, locked_in_turn)
    plan += [_contention_with(each, once, usage, {row.table for row in each.originals}) for each in siblings]
    for table in sorted(locked_in_turn):
        if reversal := with_reversed_list(rows, usage, table, typed):
            plan.append(Contention(once=once, rival=reversal))
            break
    return list(filter(None, plan))


def _usage_of(once: RequestRun, *, includes_blind_writes: bool) -> Usage:
    """A write without an earlier read is atomic, so it is contended only with ``includes_blind_writes``."""
    usage = Usage.of(once, RowGraph.before(once))
    if includes_blind_writes:
        return replace(usage, statements=[replace(each, reads=each.regions) for each in usage.statements])
    return usage


def _contention_with(rival: Rival, once: RequestRun, usage: Usage, contended: set[str]) -> Contention | None:
    guesses = guess_scarcities(rival.applied_to(RowGraph.before(once)), usage, private=rival.originals)
    contended = contended | {each.measure.table for each in guesses if each.was_unlimited}
    if not contended:
        return None
    guesses = [each for each in guesses if each.measure.table in contended]
    return Contention(once=once, contended=frozenset(contended), rival=rival, guesses=guesses)


def why_no_second_user(once: RequestRun) -> str:
    """Explain a plan that has no contention of two users."""
    rows = RowGraph.before(once)
    usage = Usage.of(once, rows)
    user = _user_of(once)
    if user is None:
        return NO_USER
    if make_twin(rows, usage, user, evidently_owns(rows, usage)).contended_tables(rows, usage):
        return PRESUMED_PRIVATE
    return NOTHING_SHARED


def _user_of(once: RequestRun) -> TableRow | None:
    rows = RowGraph.before(once)
    return requesting_user(rows, Usage.of(once, rows), once.testbed.declarations.users)


def _twins(rows: RowGraph, usage: Usage, user: TableRow | None) -> Iterator[tuple[Twin, bool]]:
    """Yield a twin, and then perhaps one that shares more with the test's user. The flag says that it is a guess."""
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
        rival = contention.rival
        other = replace(part, translation=rival.translation, amendment=rival.amendment) if rival else part
        _require_scarcity(testbed, [part, other], [contention.once], contention)  # one run refutes most guesses
        first = _works_alone(testbed, part, contention)
        second = first
        if rival:
            other, second = _working_rival(testbed, other, contention, rival)
        _require_scarcity(testbed, [part, other], [first, second], contention)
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


def _require_scarcity(
    testbed: Testbed, parts: Sequence[ActorPart], alone: Sequence[RequestRun], contention: Contention
) -> None:
    """Require that B is refused after A, or stores something else than by itself. The last of ``alone`` is like B."""
    if contention.scarcity is None:
        return
    serial = testbed.run(*parts)
    is_refused = any(refuses_second(serial, alone[-1], {table}) for table in contention.contended)
    if not is_refused and not contention.usual.including(alone).differ_in(serial):
        raise UnfitContention(f"no value of {contention.scarcity.name} is enough for just one")


def _working_rival(
    testbed: Testbed, part: ActorPart, contention: Contention, rival: Rival
) -> tuple[ActorPart, RequestRun]:
    """Return the request of the rival, with the first translation that works, and a run of it."""
    reasons = []
    for translation in (rival.translation, *rival.swaps):
        translated = replace(part, translation=translation)
        try:
            return translated, _works_as_rival(testbed, translated, contention, rival)
        except UnfitContention as reason:
            reasons.append(reason)
    raise reasons[0]


def _works_as_rival(testbed: Testbed, part: ActorPart, contention: Contention, rival: Rival) -> RequestRun:
    run = testbed.run(part)
    who = "a copy of the test's user" if contention.twin else "the made-up request"
    if shortfall := contention.shortfall(run, part):
        raise UnfitContention(f"{who} {shortfall}")
    if table := _written_as_original(run, rival):
        whose = "the original user's rows" if contention.twin else "the original row"
        raise UnfitContention(f"{who} still writes {whose} in {table}")
    if rival.fresh_keys and not _stores_fresh_key(run, rival):
        raise UnfitContention("the key that stops a second request is not one that the client sends")
    return run


def _works_alone(testbed: Testbed, part: ActorPart, contention: Contention) -> RequestRun:
    """Return a run of the recorded request by itself, or raise ``UnfitContention`` if it does not work."""
    run = testbed.run(part)
    if shortfall := contention.shortfall(run, part):
        raise UnfitContention(f"the test's user, with the changed rows, {shortfall}")
    return run


def _stores_fresh_key(run: RequestRun, rival: Rival) -> bool:
    fresh = {new for values in rival.fresh_keys.values() for new in values.values()}
    return any(not fresh.isdisjoint(row.values) for row in run.observation.added)


def _changed_tables(run: RequestRun) -> set[str]:
    return {change.table for change in run.changes if not change.is_timestamp}


def _written_as_original(run: RequestRun, rival: Rival) -> str | None:
    """Return a table in which a run changes one of the ``originals``, or adds a child, for lack of a translation."""
    rows = RowGraph.before(run)
    usage = Usage.of(run, rows)
    changed = [row for row in usage.changed if row in rival.originals]
    added = [row for row in usage.inserted if any(parent in rival.originals for _, parent in rows.parents(row))]
    return min((row.table for row in changed + added), default=None)


def scarce_name(contention: Contention) -> str | None:
    """Return the ``table.column`` that a contention has set, or the table that it has filled, if any.

    The rows and the value may differ in each run of a test, so a regression test has only this name.
    """
    return contention.scarcity.name if contention.scarcity else None
