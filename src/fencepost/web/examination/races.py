"""Explores the schedules of two requests, and keeps the simplest one for each kind of harm."""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace

from fencepost.races.calibration import Calibration
from fencepost.races.executor import Executor
from fencepost.races.observations import mirrored
from fencepost.races.oracle import SerialOracle
from fencepost.schedules.executions import Execution
from fencepost.schedules.search import Search, complexity, simplest
from fencepost.web.examination.actors import ActorPart
from fencepost.web.examination.testbed import RequestRun, Testbed
from fencepost.web.examination.triage.answers import usual_answer
from fencepost.web.examination.triage.baseline import Baseline
from fencepost.web.examination.triage.harm import Harm, as_broken, is_broken
from fencepost.web.examination.triage.races import judge_race
from fencepost.web.findings import Scenario
from fencepost.web.records import SESSION_TABLES
from fencepost.web.results import Exploration
from fencepost.web.rules import Rule


@dataclass(frozen=True)
class HarmfulRace:
    harm: Harm
    run: RequestRun
    """If the endpoint is broken, its third actor makes the request once more."""
    baseline: Baseline
    reference: RequestRun | None = None
    """If the endpoint is broken, the same three requests without a race."""


class RequestRace:
    """Use it within ``Testbed.executor`` for the same two parts."""

    def __init__(self, testbed: Testbed, parts: Sequence[ActorPart], executor: Executor, scenario: Scenario) -> None:
        self._testbed = testbed
        self._parts = parts
        self._executor = executor
        self._scenario = scenario
        self._is_symmetric = parts[0] == parts[1]
        self._oracle = SerialOracle(testbed.normalizer, executor.observe_serially, tolerated=())

    def calibrate(self, alone: Sequence[RequestRun]) -> Baseline:
        """Run the serial orders. ``alone`` has a run of each request by itself."""
        calibration = Calibration(self._executor)
        calibration.run(symmetric=self._is_symmetric)
        serial = []
        for order, (one, other) in calibration.pairs.items():
            self._oracle.calibrate(order, one, other)
            serial.append(RequestRun(self._testbed, one))
            self._testbed.learn(serial[-1], RequestRun(self._testbed, other))
        # Left to itself, the oracle would run each request twice more.
        first = self._testbed.run(self._parts[0])
        second = first if self._is_symmetric else self._testbed.run(self._parts[1])
        self._oracle.calibrate((0,), alone[0].observation, first.observation)
        self._oracle.calibrate((1,), mirrored(alone[1].observation), mirrored(second.observation))
        answers = [
            usual_answer(alone[0], lambda: first, other=alone[1], serial=serial[1], actor=0),
            usual_answer(alone[1], lambda: second, other=alone[0], serial=serial[0], actor=1),
        ]
        return Baseline(self._parts[0].replayer.recording.method, alone, serial, answers)

    def explore(self, baseline: Baseline, budget: int) -> tuple[list[HarmfulRace], Exploration]:
        """An obstacle ends the search, and is added to those of the testbed."""
        testbed, executor = self._testbed, self._executor
        # Two users are no mirror images, even if they take the same steps: one may own a row that both use.
        each_alone = baseline.alone[0].execution if self._is_symmetric else None
        search = Search(
            executor.run, executor.independence, budget=budget, required_preemptions=1, each_alone=each_alone
        )
        found: dict[Hashable, HarmfulRace] = {}
        with testbed.surviving_obstacle(self._parts):
            for execution in search:
                race = self._judge_latest(baseline)
                if isinstance(race, Rule):
                    testbed.dismissals[race] += 1
                elif race is not None:
                    known = found.setdefault(race.harm.cause, race)
                    if complexity(execution) < complexity(known.run.execution):
                        found[race.harm.cause] = race
        coverage = search.coverage
        if testbed.obstacles or coverage.gaps:
            exploration = Exploration(self._scenario, coverage.schedules, is_complete=False)
        else:
            exploration = Exploration(self._scenario, coverage.schedules, coverage.complete, coverage.preemption_bound)
        confirmed = []
        for race in found.values():
            result: HarmfulRace | Rule = Rule.UNCONFIRMED
            with testbed.surviving_obstacle(self._parts):
                result = self._confirmed(race if testbed.obstacles else self._simplest(race))
            if isinstance(result, Rule):
                testbed.dismissals[result] += 1
            else:
                confirmed.append(result)
        return confirmed, exploration

    def _judge_latest(self, baseline: Baseline) -> HarmfulRace | Rule | None:
        """Return None if a serial order explains the execution."""
        run = RequestRun(self._testbed, self._executor.latest)
        # The oracle compares no bodies, so it cannot see that a quiet refusal is missing.
        if self._oracle.verdict(run.observation).problem is None and not baseline.accepts_too_many(run):
            return None
        judgment = judge_race(run, baseline, self._scenario)
        return HarmfulRace(judgment, run, baseline) if isinstance(judgment, Harm) else judgment

    def _simplest(self, race: HarmfulRace) -> HarmfulRace:
        if not race.harm.is_error or race.run.execution.preemptions <= 1:
            return race
        best = race

        def does_same_harm(_execution: Execution) -> bool:
            nonlocal best
            candidate = self._judge_latest(race.baseline)
            if not isinstance(candidate, HarmfulRace) or candidate.harm.cause != race.harm.cause:
                return False
            best = candidate
            return True

        simplest(self._executor.run, self._executor.independence, race.run.execution, does_same_harm, min_preemptions=1)
        return best

    def _confirmed(self, race: HarmfulRace) -> HarmfulRace | Rule:
        """Return the race if it does the same harm again, and with what it does to a later request."""
        testbed = self._testbed
        schedule = race.run.execution.schedule
        again = testbed.run(*self._parts, schedule=schedule)
        testbed.learn(race.run, again)  # a branch that only a race takes may have random values
        harm, repeated = (judge_race(run, race.baseline, self._scenario) for run in (race.run, again))
        if isinstance(harm, Rule):
            return harm
        if isinstance(repeated, Rule) or harm.cause != repeated.cause:
            return Rule.UNCONFIRMED
        if (
            harm.is_only_in_responses
            and self._scenario is Scenario.DOUBLE_SUBMIT
            and self._is_guarded_by_session(race.baseline)
        ):
            return Rule.SHARED_SESSION
        race = replace(race, harm=harm)
        return self._with_later_request(race) if harm.extra or harm.missing else race

    def _with_later_request(self, race: HarmfulRace) -> HarmfulRace:
        """Make the first request once more. The endpoint is broken if no serial order explains its response."""
        first, second = self._parts
        afterwards = self._testbed.run(first, second, first, schedule=race.run.execution.schedule)
        if not is_broken(afterwards, race.baseline.serial):
            return race
        references = [self._testbed.run(first, second, first)]
        if not self._is_symmetric:
            references.append(self._testbed.run(second, first, first))
        if not is_broken(afterwards, references):
            return race
        return replace(race, harm=as_broken(race.harm, race.run), run=afterwards, reference=references[0])

    def _is_guarded_by_session(self, baseline: Baseline) -> bool:
        """Return whether a serial repeat is refused only because the first request has changed the session.

        A login does that. Two browsers could then both succeed, so it does no harm if two clicks in one of them do.
        """
        alone = baseline.alone[0]
        changed = alone.data_tables
        for statement in alone.statements:
            tables = statement.effects.tables
            if tables & changed:
                return False
            if tables & SESSION_TABLES:  # once A has loaded the session, it is as if each request had its own
                run = self._testbed.run(*self._parts, schedule=(0,) * (statement.ended + 1) + (1,))
                return all(baseline.accepted(run))
        return False
