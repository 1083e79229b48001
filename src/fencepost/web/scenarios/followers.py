"""Asks later requests whether wrong rows matter.

Triage can only guess whether anything depends on a row. A *follower* knows: it is a recorded request that uses the same
table, and is replayed after the race or the crash. It is also replayed after each correct run, as a control. So a
follower that does not work on these rows, or cannot be replayed at all, says nothing.

- It *shows harm* if it fails, or reports a wrong amount. One that merely shows the wrong rows has done its job.
- It *repairs* the rows if it leaves the same as after a correct run, where it has nothing to change in them.

The followers of a request are the next requests of its test, and the first that does either decides. Those of other
tests are in ``readers.py``.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from itertools import takewhile
from typing import NamedTuple

from fencepost.findings.kinds import Symptom
from fencepost.schedules.executions import Schedule
from fencepost.web.data.rules import Rule
from fencepost.web.data.units import Ending, Outcome
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.changes import Changes, ChangeType, inserted_tables, without_times
from fencepost.web.execution.replayer import Replayer
from fencepost.web.execution.testbed import LATER_CLOCK_S, RequestRun, Testbed
from fencepost.web.scenarios.amounts import Amounts, amounts_in, unexplained
from fencepost.web.triage.harm import Harm, WrongAmount, as_broken, tables_of


class FollowerFailure(NamedTuple):
    """The harm that a follower shows. It is the last actor of both runs."""

    harm: Harm
    run: RequestRun
    reference: RequestRun
    """A correct run, after which it works."""


@dataclass(frozen=True)
class Incident:
    """A race or a crash that leaves wrong rows, and the serial runs whose rows would be correct."""

    harm: Harm
    testbed: Testbed
    parts: Sequence[ActorPart]
    schedule: Schedule
    correct: Sequence[Sequence[ActorPart]]

    @property
    def wrong_tables(self) -> frozenset[str]:
        return frozenset(tables_of(self.harm.extra + self.harm.missing))

    @property
    def has_wrong_row_count(self) -> bool:
        """Whether rows are too many or too few. A deleted row that a save has brought back does not count."""
        harm = self.harm
        if harm.symptom is Symptom.HALF_DONE and any(change.verb is ChangeType.DELETE for change in harm.missing):
            return True
        return inserted_tables(harm.extra) != inserted_tables(harm.missing)

    def run(self, *later: ActorPart) -> RequestRun:
        """Return a run of the race or the crash, and then of any later request."""
        return self.testbed.run(*self.parts, *later, schedule=self.schedule, may_resume=bool(later))

    def failure_of(self, follower: ActorPart) -> FollowerFailure | None:
        """Return the harm that a follower shows, if any."""
        run = self.run(follower)
        response = _last_response(run)
        recording = follower.replayer.recording
        may_have_failed = response.ending is not Ending.ACCEPTED or response.is_redirect
        amounts = amounts_in(response) if self.has_wrong_row_count and not may_have_failed else {}
        if not may_have_failed and not amounts:
            return None

        references = []
        for parts in self.correct:
            reference = self.testbed.run(*parts, follower, may_resume=True)
            usual = _last_response(reference)
            amounts = unexplained(amounts, amounts_in(usual))
            may_have_failed &= response.outline != usual.outline
            if not may_have_failed and not amounts:
                return None
            if usual.code == recording.code and (usual.ending is Ending.ACCEPTED or response.has_failed):
                references.append(reference)
        if not references:  # it may name a row by the id that it had in its test
            return None
        amount = None if may_have_failed else self._confirmed(amounts, follower, references[0])
        if amount is None and not may_have_failed:
            return None
        harm = replace(self.harm, follower=recording.endpoint, follower_test=recording.test, wrong_amount=amount)
        return FollowerFailure(as_broken(harm, run), run, references[0])

    def is_repaired_by(self, later: ActorPart) -> bool:
        """Return whether a later request makes the rows correct, rather than overwrite them or add to them."""
        if not self._is_repairable:
            return False
        testbed = self.testbed
        run = self.run(later)
        repaired = self._in_wrong_cells(run)
        if repaired == self._in_wrong_cells(self.run()):
            return False
        for parts in self.correct:
            if repaired != self._in_wrong_cells(testbed.run(*parts)):
                continue
            reference = testbed.run(*parts, later, may_resume=True)
            testbed.learn(reference, testbed.run_anew(*parts, later))  # it may store random values
            has_same_rows = without_times(run.changes) == without_times(reference.changes)
            has_same_cells = self._in_wrong_cells(run) == self._in_wrong_cells(reference)
            if has_same_rows and has_same_cells and _effects(run) <= _effects(reference):
                return _last_response(run).ending is Ending.ACCEPTED
        return False

    @property
    def _is_repairable(self) -> bool:
        """Whether only rows are wrong. Nothing takes back a second yes, or the failure of a valid request."""
        harm = self.harm
        if harm.proof is None:
            return harm.rule is Rule.NO_EVIDENCE
        if harm.proof.change is None or harm.symptom is Symptom.ACCEPTED_TWICE:
            return False
        if not any(result.has_failed for result in self.run().results):
            return True
        return any(_last_response(self.testbed.run(*parts)).ending is Ending.REFUSED for parts in self.correct)

    def _in_wrong_cells(self, run: RequestRun) -> Changes:
        cells = {change.cell for change in self.harm.extra + self.harm.missing}
        return Counter(change for change in run.changes.elements() if change.cell in cells)

    def _confirmed(self, amounts: Amounts, follower: ActorPart, reference: RequestRun) -> WrongAmount | None:
        expected = amounts_in(_last_response(reference))
        # The amount may be a random one that the incident has stored, so that must run again, too.
        whole = self.testbed.run(*self.parts, replace(follower, delay_s=LATER_CLOCK_S), schedule=self.schedule)
        again = amounts_in(_last_response(whole))
        for name, amount in amounts.items():
            if name in expected and again.get(name) == amount:
                return WrongAmount(name, str(amount.value), str(expected[name].value))
        return None


@dataclass(frozen=True)
class Followers:
    """The later requests of a test that use a table which the examined request writes."""

    replayers: Sequence[Replayer]
    prepare: Callable[[Replayer], None]
    """Points a follower at the copy. Most are never asked, so that is done on demand."""

    def judge(self, incident: Incident) -> FollowerFailure | Harm:
        """Return the first failure before any repair, or else the harm, which is a note if it is repaired."""
        harm = incident.harm
        concerned = [each for each in self.replayers if each.recording.used_among(incident.wrong_tables)]
        before_repair = list(takewhile(lambda replayer: not self._repairs(replayer, incident), concerned))
        if before_repair != concerned:
            harm = harm.as_note(Rule.REPAIRED)
        if harm.is_damage:
            return harm
        for follower in map(ActorPart, before_repair):
            with incident.testbed.ignoring_obstacle([*incident.parts, follower]):
                self.prepare(follower.replayer)
                if failure := incident.failure_of(follower):
                    return failure
        return harm

    def _repairs(self, replayer: Replayer, incident: Incident) -> bool:
        if any(part.replayer.recording.endpoint == replayer.recording.endpoint for part in incident.parts):
            return False  # nobody repeats a request that was answered as a success
        follower = ActorPart(replayer)
        with incident.testbed.ignoring_obstacle([*incident.parts, follower]):
            self.prepare(replayer)
            if incident.is_repaired_by(follower):
                return True
        return False


def _last_response(run: RequestRun) -> Outcome:
    response = run.results[-1].response
    assert response is not None  # only the first actor may crash
    return response


def _effects(run: RequestRun) -> Counter[str]:
    return Counter(name for result in run.results for name in result.effect_names)
