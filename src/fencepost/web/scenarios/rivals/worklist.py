"""Decides which contentions are worth a race, so that no cause is reported twice, and says why the others are not."""

from collections import Counter
from collections.abc import Iterator, Sequence

from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Scenario
from fencepost.web.data.results import Competition, Skip
from fencepost.web.data.rules import Rule
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.scenarios.rivals.contentions import (
    Contention,
    PreparedContention,
    plan_contentions,
    refuses_second,
    why_no_second_user,
)
from fencepost.web.triage.baseline import Baseline, write_differently
from fencepost.web.triage.harm import Harm

NO_LIMIT = "no stock, balance or limit was found that can be lowered until it is enough for only one request"
ALREADY_REFUSED = "a second request is refused even without a lower stock or limit"
ALREADY_FOUND = "another race on the same rows already has a finding"
SAME_FOR_ALL = "the request writes the same for each user, so it was raced only as a double submit"

_MISCOUNTS = (Symptom.APPLIED_TWICE, Symptom.LOST_UPDATE, Symptom.NOT_SERIALIZABLE)


class Worklist:
    """The contentions of one request. It begins with the outcome of the plain double submit.

    Only damage can make a later contention needless. A note or an exception must not, since that might show damage.
    """

    def __init__(self, baseline: Baseline, races: Sequence[HarmfulRace]) -> None:
        self.dismissals: Counter[Rule] = Counter()
        once = baseline.alone[0]
        self._plan = plan_contentions(once)
        self._raced: set[Competition] = set()
        self._reasons = {Competition.LAST_ONE: NO_LIMIT}
        """Why each competition was left out, unless it is among those that were raced."""
        if not any(contention.twin for contention in self._plan):
            self._reasons[Competition.TWO_USERS] = why_no_second_user(once)
        self._plain = {Scenario.DOUBLE_SUBMIT: (baseline.serial[0], baseline.alone[1])}
        """The runs "A, then B" and "B by itself", for each scenario that works without scarcity."""
        # One user who gets a seat twice looks harmless. Two users must still show what the same race does to them.
        races = [race for race in races if not race.harm.is_only_in_responses]
        self._causes = {race.harm.cause for race in races}
        self._lets_both_pass = any(race.harm.is_damage and all(baseline.accepted(race.run)) for race in races)
        self._settled: set[str] = set()
        """The tables about which another race would tell nothing new."""
        self._settle(Scenario.DOUBLE_SUBMIT, races)

    @property
    def skips(self) -> set[Skip]:
        return {Skip(each, reason) for each, reason in self._reasons.items() if each not in self._raced}

    def skip(self, contention: Contention, reason: str) -> None:
        self._reasons[contention.competition] = reason

    def contentions(self) -> Iterator[Contention]:
        """Yield the contentions that are worth preparing. That depends on what the earlier ones have shown."""
        for contention in self._plan:
            plain = self._plain.get(contention.scenario)
            if contention.contended <= self._settled:
                self.skip(contention, ALREADY_FOUND)
            elif contention.scarcity is None:
                yield contention
            elif plain is None:  # two users do not work even with plenty in stock
                continue
            elif refuses_second(*plain, contention.contended):
                self.skip(contention, ALREADY_REFUSED)
            else:
                yield contention

    def admits(self, contention: Contention, prepared: PreparedContention) -> bool:
        """Return whether to race a contention. This runs its requests one after the other."""
        if contention.twin and not write_differently(prepared.alone) and not contention.has_lock_per_user:
            self.skip(contention, SAME_FOR_ALL)
            return False
        serial = prepared.testbed.run(*prepared.parts)
        is_refused = refuses_second(serial, prepared.alone[1], contention.contended)
        if contention.scarcity is not None:
            return is_refused
        self._plain[contention.scenario] = (serial, prepared.alone[1])
        if is_refused and self._lets_both_pass:  # a double submit has got past the same check
            self.skip(contention, ALREADY_FOUND)
            return False
        return True

    def record(self, contention: Contention, races: Sequence[HarmfulRace]) -> list[HarmfulRace]:
        """Take note of the races of a contention, and return those that no earlier one has shown."""
        self._raced.add(contention.competition)
        new = []
        for race in races:
            if rule := self._dismissal(contention, race.harm):
                self.dismissals[rule] += 1
            else:
                new.append(race)
        self._causes.update(race.harm.cause for race in new)
        if contention.scarcity is None:
            self._settle(contention.scenario, races)
        elif any(race.harm.is_damage for race in new):
            self._settled |= contention.contended
        return new

    def _dismissal(self, contention: Contention, harm: Harm) -> Rule | None:
        if contention.scarcity is not None and harm.subject in contention.contended and harm.is_damage:
            return None  # no earlier race has run into this limit
        if harm.cause in self._causes or harm.subject in self._settled:
            return Rule.SAME_CAUSE
        if contention.scarcity is not None and harm.symptom in _MISCOUNTS:
            return Rule.LIMIT_HELD
        return None

    def _settle(self, scenario: Scenario, races: Sequence[HarmfulRace]) -> None:
        """Mark the tables that these races have damaged as needing no further race.

        If only one request should have written a table, the cause lies in the check that stops the other one.
        """
        for race in races:
            if race.harm.is_damage:
                tables = {race.harm.subject, *(change.table for change in race.harm.extra + race.harm.missing)}
                self._settled.update(table for table in tables if not refuses_second(*self._plain[scenario], {table}))
