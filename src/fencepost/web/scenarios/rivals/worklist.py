"""Decides which contentions are worth a race, so that no cause is reported twice, and says why the others are not."""

import itertools
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

from fencepost.web.data.findings import Scenario
from fencepost.web.data.recordings import SESSION_TABLES
from fencepost.web.data.results import Competition, Skip
from fencepost.web.data.rules import Rule
from fencepost.web.execution.database.copies import Copy
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.scenarios.rivals.contentions import (
    Contention,
    Plenty,
    PreparedContention,
    UnfitContention,
    plan_contentions,
    why_no_second_user,
)
from fencepost.web.scenarios.rivals.history import plan_histories
from fencepost.web.scenarios.rivals.limits import at_limit
from fencepost.web.scenarios.rivals.rival import RivalKind
from fencepost.web.scenarios.rivals.rows import Measure, Usage
from fencepost.web.scenarios.rivals.scarcity import Scarcity
from fencepost.web.triage.baseline import SerialBaseline, write_differently
from fencepost.web.triage.harm import Harm

ALREADY_REFUSED = "a second request is refused even without a lower stock or limit"
ALREADY_FOUND = "another race on the same rows already has a finding"
INDEPENDENT = "the made-up request does the same whether or not the recorded one has run before it"
SAME_FOR_ALL = "the request writes the same for each user, so it was raced only as a double submit"


class Worklist:
    """The contentions of one request. It begins with the outcome of the plain double submit.

    Only damage can make a later contention needless. A note or an exception must not, since that might show damage.
    """

    def __init__(self, baseline: SerialBaseline, races: Sequence[HarmfulRace]) -> None:
        self.dismissals: Counter[Rule] = Counter()
        once = baseline.alone[0]
        self._part = baseline.parts[0]
        self._typed = baseline.recording.typed_words
        self._plan = plan_contentions(once, self._typed)
        self._raced: set[Competition] = set()
        self._raced_kinds: set[RivalKind | None] = set()
        self._reasons: dict[Competition, str] = {}
        """Why each competition was left out, unless it was raced after all. One that does not apply has none."""
        if not any(contention.twin for contention in self._plan):
            self._reasons[Competition.TWO_USERS] = why_no_second_user(once)
        double_submit = next(contention for contention in self._plan if contention.rival is None)
        self._plenty: dict[RivalKind | None, Plenty] = {None: Plenty(double_submit, baseline.serial[0], baseline.alone)}
        """The first rival of each kind that works without scarcity."""
        # One user who gets a seat twice looks harmless. Two users must still show what the same race does to them.
        races = [race for race in races if not race.harm.is_only_in_responses]
        self._harms = [race.harm for race in races]
        self._lets_both_pass = any(race.harm.is_damage and baseline.accepts_both(race.run) for race in races)
        self._settled: set[Measure] = set()
        """The columns and the counts of rows about which another race would tell nothing new."""
        self._decided: set[tuple[RivalKind | None, Measure]] = set()
        """The limits that a history would only reach once more."""
        self._settle(None, races)

    @property
    def skips(self) -> set[Skip]:
        return {Skip(each, reason) for each, reason in self._reasons.items() if each not in self._raced}

    def skip(self, contention: Contention, reason: str) -> None:
        self._reasons[contention.competition] = reason

    def contentions(self, copy: Copy) -> Iterator[Contention]:
        """Yield the contentions that are worth preparing. That depends on what the earlier ones have shown.

        The search for a limit loads other rows into the copy.
        """
        for plain in self._plan:
            yield from self._with_guesses(plain)
        for plenty in list(self._plenty.values()):
            for fresh in plenty.with_fresh_keys(self._typed):
                yield from [fresh] if fresh.kind is RivalKind.SHARED_NAME else self._with_guesses(fresh)
        # Two users show better who gets hurt, and their finding makes the same limit needless for the others.
        for plenty in sorted(self._plenty.values(), key=lambda each: each.contention.twin is None):
            yield from self._at_limits(copy, plenty)

    def _with_guesses(self, plain: Contention) -> Iterator[Contention]:
        if plain.rival and self._is_open(plain):
            yield plain
        plenty = self._plenty.get(plain.kind)
        if plenty and plenty.contention is plain:  # what does not work with plenty in stock cannot work with less
            yield from filter(self._is_open, plenty.guesses)

    def _at_limits(self, copy: Copy, plenty: Plenty) -> Iterator[Contention]:
        plain = plenty.contention
        rows = plain.rows
        usage = Usage.of(plain.once, rows)
        counted = usage.aggregated_tables & {row.table for row in usage.inserted}
        if counted and plenty.refuses_second(counted):  # as for its name, which may hide a limit
            self._reasons.setdefault(Competition.LAST_ONE, ALREADY_REFUSED)
        for history in plan_histories(rows, usage, plenty.growth):
            planned = plenty.with_scarcity(history)
            if any((plain.kind, each) in self._decided for each in history.measures) or not self._is_open(planned):
                continue
            try:
                contention = at_limit(copy, self._part, plenty, history)
            except UnfitContention as reason:
                self.skip(planned, str(reason))
                continue
            if contention and self._is_open(contention):
                yield contention

    def _is_open(self, contention: Contention) -> bool:
        """Return whether a contention may show something new. If not, take note of the reason."""
        scarcity = contention.scarcity
        if scarcity is None and contention.scenario is Scenario.RIVAL:
            return contention.kind not in self._raced_kinds  # its race is of another sort than the earlier ones
        is_settled = scarcity.measures <= self._settled if scarcity else contention.contended <= self._damaged_tables
        if is_settled:
            self.skip(contention, ALREADY_FOUND)
            return False
        if scarcity and self._plenty[contention.kind].refuses_second(contention.contended):
            self.skip(contention, ALREADY_REFUSED)
            return False
        return True

    @property
    def _damaged_tables(self) -> set[str]:
        return {measure.table for measure in self._settled}

    def admits(self, contention: Contention, prepared: PreparedContention) -> bool:
        """Return whether to race a contention. This runs its requests one after the other."""
        if contention.twin and not write_differently(prepared.alone) and not contention.has_lock_per_user:
            self.skip(contention, SAME_FOR_ALL)
            return False
        if contention.scarcity is not None or contention.kind is RivalKind.REVERSED_LIST:
            return True
        if contention.kind is RivalKind.SHARED_NAME:  # if that name stops B, the double submit has shown its race
            return prepared.accepts_second
        plenty = Plenty(contention, prepared.serial, prepared.alone)
        self._plenty.setdefault(contention.kind, plenty)
        if contention.scenario is Scenario.RIVAL:
            if not prepared.interferes:
                self.skip(contention, INDEPENDENT)
            return prepared.interferes
        if plenty.refuses_second(contention.contended) and self._lets_both_pass:
            self.skip(contention, ALREADY_FOUND)  # a double submit has got past the same check
            return False
        return True

    def record(self, contention: Contention, races: Sequence[HarmfulRace]) -> list[HarmfulRace]:
        """Take note of the races of a contention, and return those that no earlier one has shown."""
        self._raced.add(contention.competition)
        if contention.scenario is Scenario.RIVAL:  # also with a scarcity
            self._raced.add(Competition.RIVAL)
        if races and contention.borrows_session and _is_refused_despite_rows(races[0].baseline):
            # The kind stays open, since its next rival may have rows that do refuse a second request.
            races = [_blamed_on_session(race) for race in races]
        else:
            self._raced_kinds.add(contention.kind)
        if contention.shares_only_new_key:
            races = [replace(race, harm=replace(race.harm, rule=Rule.SHARED_KEY)) for race in races]
        new = [race for race in races if not self._is_known(contention, race.harm)]
        self.dismissals += Counter({Rule.SAME_CAUSE: len(races) - len(new)})
        self._harms += [race.harm for race in new]
        if contention.scarcity is None:
            self._settle(contention.kind, races)
        elif any(race.harm.is_damage for race in new):
            self._settled |= contention.scarcity.measures
            self._decided.update(itertools.product([None, *RivalKind], contention.scarcity.measures))
        elif isinstance(contention.scarcity, Scarcity) and contention.scarcity.is_remainder:
            self._decided.add((contention.kind, contention.scarcity.measure))
        return new

    def _is_known(self, contention: Contention, harm: Harm) -> bool:
        exceeds_limit = contention.scarcity is not None and harm.subject in contention.contended and harm.is_damage
        return not exceeds_limit and any(earlier.covers(harm) for earlier in self._harms)

    def _settle(self, kind: RivalKind | None, races: Sequence[HarmfulRace]) -> None:
        """Mark what these races have damaged as needing no further race.

        If only one request should have written a table, the cause lies in the check that stops the other one.
        """
        plenty = self._plenty.get(kind, self._plenty[None])  # a reversed list does what a double submit does
        for race in races:
            if race.harm.is_damage:
                wrong = {Measure(change.table, change.column) for change in race.harm.extra + race.harm.missing}
                for measure in wrong or {Measure(race.harm.subject)}:
                    if not plenty.refuses_second({measure.table}):
                        self._settled.add(measure)


def _is_refused_despite_rows(baseline: SerialBaseline) -> bool:
    """Return whether a serial run refuses the second request, although the rows that the first one leaves allow it.

    A change of password replaces the session, which logs out a rival that has borrowed it. To show that, A loads the
    session, but reads none of B's tables until B has ended. A rule such as "one admin must remain" still refuses A.
    """
    if not baseline.refuses_second:
        return False
    of_a, of_b = baseline.alone
    tables = of_b.observation.changed_tables - SESSION_TABLES
    first_use = min((each.began for each in of_a.statements if each.effects.tables & tables), default=0)
    rows_allow_both = False
    with of_a.testbed.ignoring_obstacle(baseline.parts):
        rows_allow_both = baseline.accepts_both_with_pause(first_use)
    return rows_allow_both  # noqa: RET504 - an obstacle skips the assignment


def _blamed_on_session(race: HarmfulRace) -> HarmfulRace:
    """Return a race as a note if it accepts both requests, as two sessions would. A broken invariant stays an error."""
    if race.harm.invariant or not race.baseline.accepts_both(race.run):
        return race
    return replace(race, harm=race.harm.lowered(Rule.SHARED_SESSION))
