"""Decides which contests are still worth a race, so that no cause is explored or reported twice."""

from collections.abc import Collection, Sequence

from fencepost.web.examination.harm import Baseline, Harm, depends_on_user
from fencepost.web.examination.races import HarmfulRace
from fencepost.web.examination.rivals.contests import Contest, StagedContest
from fencepost.web.examination.stage import Run
from fencepost.web.results import Scenario, Symptom

_MISCOUNTS = (Symptom.APPLIED_TWICE, Symptom.LOST_UPDATE, Symptom.NOT_SERIALIZABLE)


class Agenda:
    """Begins with the outcome of the plain double submit. Go through the contests in the order of their plan."""

    def __init__(self, baseline: Baseline, races: Sequence[HarmfulRace]) -> None:
        self._plain = {Scenario.DOUBLE_SUBMIT: (baseline.serial[0], baseline.alone[1])}
        """For each scenario that works without scarcity: A followed by B, and B by itself."""
        self._causes = {race.harm.cause for race in races}
        self._lets_both_pass = any(_matters(race.harm) and all(baseline.accepted(race.run)) for race in races)
        self._settled: set[str] = set()
        """The tables about which another race would tell nothing new."""
        self._settle(Scenario.DOUBLE_SUBMIT, races)

    def needs(self, contest: Contest) -> bool:
        if contest.contested <= self._settled:
            return False
        if contest.scarcity is None:
            return True
        plain = self._plain.get(contest.scenario)
        return plain is not None and not refuses_second(*plain, contest.contested)

    def admits(self, contest: Contest, staged: StagedContest) -> bool:
        """Return whether to race a contest that is needed. This runs its requests one after the other."""
        if contest.scenario is Scenario.TWO_USERS and not depends_on_user(staged.alone):
            return False  # it is a double submit by another name
        serial = staged.stage.run(*staged.parts)
        is_refused = refuses_second(serial, staged.alone[1], contest.contested)
        if contest.scarcity is not None:
            return is_refused
        self._plain[contest.scenario] = (serial, staged.alone[1])
        return not (is_refused and self._lets_both_pass)  # a double submit has got past the same check

    def news(self, contest: Contest, races: Sequence[HarmfulRace]) -> list[HarmfulRace]:
        """Take note of the races of a contest, and return those that no earlier one has shown."""
        new = [race for race in races if self._is_new(contest, race.harm)]
        self._causes.update(race.harm.cause for race in races)
        if contest.scarcity is None:
            self._settle(contest.scenario, races)
        else:
            self._settled |= contest.contested
        return new

    def _is_new(self, contest: Contest, harm: Harm) -> bool:
        if contest.scarcity is not None and harm.subject in contest.contested and _matters(harm):
            return True  # no earlier race has run into this limit
        if contest.scarcity is not None and harm.symptom in _MISCOUNTS:
            return False  # the limit has held, and the request that it has stopped was merely counted
        return harm.cause not in self._causes and harm.subject not in self._settled

    def _settle(self, scenario: Scenario, races: Sequence[HarmfulRace]) -> None:
        """If only one request should have written a table, the cause lies in the check that stops the other one."""
        for race in races:
            if _matters(race.harm):
                tables = {race.harm.subject, *(change.table for change in race.harm.extra + race.harm.missing)}
                self._settled.update(table for table in tables if not refuses_second(*self._plain[scenario], {table}))


def _matters(harm: Harm) -> bool:
    return harm.symptom.is_harmful and not harm.is_cosmetic


def refuses_second(serial: Run, second_alone: Run, tables: Collection[str]) -> bool:
    """A refusal may also look like success, as with a flash message. The request then leaves the tables alone."""
    if serial.outlines[1] != second_alone.outlines[0]:
        return True
    writes = [each for each in serial.statements if each.actor == 1 and each.has_committed_writes]
    return all(statement.effects.written_tables.isdisjoint(tables) for statement in writes)
