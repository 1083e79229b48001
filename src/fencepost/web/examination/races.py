"""Explores the schedules of two requests, and keeps the simplest one for each kind of harm."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from fencepost.races.calibration import Calibration
from fencepost.races.executor import Executor
from fencepost.races.observations import mirrored
from fencepost.races.oracle import SerialOracle
from fencepost.schedules.executions import Execution
from fencepost.schedules.search import Search, complexity, simplest
from fencepost.web.examination.actors import Part
from fencepost.web.examination.harm import Baseline, Harm, harm_of_race
from fencepost.web.examination.stage import Run, Stage
from fencepost.web.results import Exploration, Scenario, Symptom


@dataclass(frozen=True)
class HarmfulRace:
    harm: Harm
    run: Run
    """If the endpoint is broken, its third actor makes the request once more."""
    baseline: Baseline


class RequestRace:
    """Use it within ``Stage.executor`` for the same two parts."""

    def __init__(self, stage: Stage, parts: Sequence[Part], executor: Executor, scenario: Scenario) -> None:
        self._stage = stage
        self._parts = parts
        self._executor = executor
        self._scenario = scenario
        self._is_symmetric = parts[0] == parts[1]
        self._oracle = SerialOracle(stage.normalizer, executor.observe_serially, tolerated=())

    def calibrate(self, alone: Sequence[Run]) -> Baseline:
        """Run the serial orders. ``alone`` has a run of each request by itself."""
        calibration = Calibration(self._executor)
        calibration.run(symmetric=self._is_symmetric)
        serial = []
        for order, (one, other) in calibration.pairs.items():
            self._oracle.calibrate(order, one, other)
            serial.append(Run(self._stage, one))
            self._stage.learn_effects(serial[-1], Run(self._stage, other))
        for actor, run in enumerate(alone):  # the oracle would run each of them twice more
            observation = mirrored(run.observation) if actor else run.observation
            self._oracle.calibrate((actor,), observation, observation)
        return Baseline(alone, serial)

    def explore(self, baseline: Baseline, budget: int) -> tuple[list[HarmfulRace], Exploration]:
        executor = self._executor
        each_alone = baseline.alone[0].execution if self._is_symmetric else None
        search = Search(
            executor.run, executor.independence, budget=budget, required_preemptions=1, each_alone=each_alone
        )
        found: dict[tuple[Symptom, str], HarmfulRace] = {}
        for execution in search:
            if race := self._latest_harm(baseline):
                known = found.setdefault(race.harm.cause, race)
                if complexity(execution) < complexity(known.run.execution):
                    found[race.harm.cause] = race
        confirmed = [self._confirmed(self._simplest(race)) for race in found.values()]
        coverage = search.coverage
        exploration = Exploration(self._scenario, coverage.schedules, coverage.complete, coverage.preemption_bound)
        return list(filter(None, confirmed)), exploration

    def _latest_harm(self, baseline: Baseline) -> HarmfulRace | None:
        observation = self._executor.latest
        if self._oracle.verdict(observation).problem is None:
            return None
        run = Run(self._stage, observation)
        harm = harm_of_race(run, baseline, self._scenario)
        return HarmfulRace(harm, run, baseline) if harm else None

    def _simplest(self, race: HarmfulRace) -> HarmfulRace:
        if not race.harm.symptom.is_harmful or race.run.execution.preemptions <= 1:
            return race
        best = race

        def does_same_harm(_execution: Execution) -> bool:
            nonlocal best
            candidate = self._latest_harm(race.baseline)
            if candidate is None or candidate.harm.cause != race.harm.cause:
                return False
            best = candidate
            return True

        simplest(self._executor.run, self._executor.independence, race.run.execution, does_same_harm, min_preemptions=1)
        return best

    def _confirmed(self, race: HarmfulRace) -> HarmfulRace | None:
        """Return the race if it does the same harm again, as a value that is equal by chance would not."""
        schedule = race.run.execution.schedule
        again = harm_of_race(self._stage.run(*self._parts, schedule=schedule), race.baseline, self._scenario)
        if again is None or again.cause != race.harm.cause:
            return None
        if not (race.harm.extra or race.harm.missing):
            return race
        third = self._parts[0]
        afterwards = self._stage.run(*self._parts, third, schedule=schedule)
        usual = {outline for run in race.baseline.serial for outline in run.outlines}
        if afterwards.outlines[-1] in usual or afterwards.outlines[-1] in self._stage.run(*self._parts, third).outlines:
            return race
        return replace(race, harm=replace(race.harm, symptom=Symptom.BROKEN), run=afterwards)
