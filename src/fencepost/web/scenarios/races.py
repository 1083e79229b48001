"""Explores the schedules of two requests, and keeps the simplest one for each kind of harm."""

import contextlib
import functools
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Self

from fencepost.races.calibration import Calibration
from fencepost.races.observations import Observation
from fencepost.races.oracle import Order, SerialOracle
from fencepost.schedules.executions import Execution
from fencepost.schedules.independence import Independence
from fencepost.schedules.recall import Recall
from fencepost.schedules.search import Coverage, Search, complexity, learning, simplest
from fencepost.schedules.strategies import Chooser
from fencepost.schedules.windows import find_windows, through_windows
from fencepost.web.data.findings import Scenario
from fencepost.web.data.options import Budget
from fencepost.web.data.recordings import SESSION_TABLES
from fencepost.web.data.results import Exploration
from fencepost.web.data.rules import Rule
from fencepost.web.data.units import Ending, Retry
from fencepost.web.execution.actors import CACHE_REGION, ActorPart
from fencepost.web.execution.changes import without_times
from fencepost.web.execution.redis import REDIS_REGION
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.scenarios.followers import Followers, Incident
from fencepost.web.triage.baseline import SerialBaseline, usual_answer
from fencepost.web.triage.harm import Harm, as_broken, is_broken, worst
from fencepost.web.triage.races import judge_race


@dataclass(frozen=True)
class HarmfulRace:
    """A race that does harm, with the runs that show it."""

    harm: Harm
    run: RequestRun
    """The race. If an endpoint is broken, its third actor makes the request once more, or is a follower."""
    baseline: SerialBaseline
    reference: RequestRun | None = None
    """The same three requests without a race, if an endpoint is broken."""

    @property
    def incident(self) -> Incident:
        """The race without a later request. A request that was refused in it may count as not having run."""
        first, second = parts = self.baseline.parts
        correct: list[tuple[ActorPart, ...]] = [(first, second), (second, first)]
        if not self.baseline.accepts_both(self.run):
            correct += [(first,), (second,)]
        schedule = tuple(actor for actor in self.run.execution.schedule if actor < len(parts))
        return Incident(self.harm, self.run.testbed, parts, schedule, list(dict.fromkeys(correct)))

    def with_final_rank(self) -> Self:
        recordings = [part.replayer.recording for part in self.baseline.parts]
        harm = self.harm.as_configured(self.run.testbed.declarations)
        if any(result.mocked_locks for result in self.run.results):
            harm = harm.lowered(Rule.MOCKED_LOCK)
        # The stale read before a `save()` that a test calls itself is the test's own.
        is_pair = recordings[0] is not recordings[1]
        if any(each.is_arrangement or (is_pair and each.is_model_override) for each in recordings):
            harm = harm.lowered(Rule.ARRANGEMENT)
        return replace(self, harm=harm)


class _BudgetUsed(Exception):
    """Stops a search from outside. Its own count would include the recalled schedules, which cost nothing."""


class RequestRace:
    """The search for harmful schedules of two requests.

    Creating it runs the serial orders. The testbed must be set for that, and for each call of ``explore``.
    """

    def __init__(
        self,
        testbed: Testbed,
        parts: Sequence[ActorPart],
        alone: Sequence[RequestRun],
        scenario: Scenario,
        budget: Budget,
        followers: Followers,
    ) -> None:
        """Run the serial orders. ``alone`` has a run of each request by itself."""
        self.testbed = testbed
        self.scenario = scenario
        self.found: list[HarmfulRace] = []
        self.is_finished = False
        self._parts = parts
        self._budget = budget
        self._followers = followers
        self._is_symmetric = parts[0] == parts[1]
        self._independence = Independence()
        self._oracle = SerialOracle(testbed.normalizer, self._observe_serially, tolerated=())
        self._recall = Recall()
        self._coverage = Coverage()
        """Of the schedules that have really run, apart from the serial orders."""
        self._confirmed_causes: set[Hashable] = set()
        self._covers_windows = False
        with self._executing():
            self.baseline = self._calibrate(alone)
        self._executions = self._search()

    @property
    def exploration(self) -> Exploration:
        coverage = self._coverage
        # A loop that was taken for polling may do more than wait, and the schedules in which it goes on were not run.
        has_polled = bool(coverage.polled) or any(execution.polled for execution in self._serial_executions)
        return Exploration(
            self.scenario,
            runs=coverage.schedules + len(self._serial_executions),
            is_complete=coverage.complete and not has_polled,
            preemption_bound=None if has_polled else coverage.preemption_bound,
            covers_windows=self._covers_windows and not (coverage.gaps or has_polled),
            has_polled=has_polled,
        )

    def explore(self, limit: int | None = None) -> list[HarmfulRace]:
        """Go on until ``limit`` schedules have run, or else to the end. Return the harm that is new.

        An obstacle ends the search, and is added to those of the testbed.
        """
        testbed = self.testbed
        suspects: dict[Hashable, HarmfulRace] = {}
        with self._executing():
            with testbed.surviving_obstacle(self._parts):
                self._find_suspects(suspects, limit)
            if testbed.obstacles:
                self.is_finished = True
            known = len(self.found)
            for race in suspects.values():
                result: HarmfulRace | Rule = replace(race, harm=race.harm.as_note(Rule.UNCONFIRMED))
                with testbed.surviving_obstacle(self._parts):
                    result = self._confirmed(race if testbed.obstacles else self._simplest(race))
                if isinstance(result, Rule):
                    testbed.dismissals[result] += 1
                else:
                    self.found.append(result.with_final_rank())
                    self._confirmed_causes.add(race.harm.cause)
        return self.found[known:]

    def first_suspect(self, matters: Callable[[Harm], bool]) -> HarmfulRace | None:
        """Search only until a schedule does harm that matters. That is neither confirmed nor shrunk."""
        with self._executing():
            for execution in self._executions:
                race = None if execution.is_recalled else self._judge_latest()
                if isinstance(race, HarmfulRace) and matters(race.harm):
                    return race
        return None

    @contextlib.contextmanager
    def _executing(self) -> Iterator[None]:
        """Provide the executor.

        Each stage needs a new executor, since the testbed gets a new seed when the examination resumes.
        """
        with self.testbed.executor(self._parts, independence=self._independence) as executor:
            self._executor = executor
            yield

    def _observe_serially(self, order: Order) -> Observation:
        return self._executor.observe_serially(order)

    @property
    def _serial_executions(self) -> list[Execution]:
        """The serial orders that have really run. For two equal requests, the second only mirrors the first."""
        serial = self.baseline.serial[:1] if self._is_symmetric else self.baseline.serial
        return [run.execution for run in serial]

    def _calibrate(self, alone: Sequence[RequestRun]) -> SerialBaseline:
        parts = self._parts
        first = self.testbed.run(*parts)
        self._independence.learn_from(first.execution)
        calibration = Calibration(self._executor, first.observation)
        calibration.run(symmetric=self._is_symmetric, alike=parts[0].replayer is parts[1].replayer)
        serial = []
        for order, (one, other) in calibration.pairs.items():
            serial.append(RequestRun(self.testbed, one))
            self.testbed.learn(serial[-1], RequestRun(self.testbed, other))
            self._oracle.calibrate(order, one, other)
        again = functools.cache(self.testbed.run_anew)  # seldom needed, since the serial orders have run twice
        self.testbed.excuse_invariants(self._parts[0], [*alone, *serial])
        answers = [
            usual_answer(alone[0], lambda: again(parts[0]), other=alone[1], serial=serial[1], actor=0),
            usual_answer(alone[1], lambda: again(parts[1]), other=alone[0], serial=serial[0], actor=1),
        ]
        return SerialBaseline(parts, alone, serial, answers)

    def _search(self) -> Iterator[Execution]:
        """Yield each execution right after it has run or was recalled. The schedules through the windows go first."""
        for execution in self._serial_executions:
            self._recall.add(execution)
        windows = find_windows(
            self._serial_executions, self._independence, SESSION_TABLES, (CACHE_REGION, REDIS_REGION)
        )
        # Two users are no mirror images, even if they take the same steps: one may own a row that both use.
        each_alone = self.baseline.alone[0].execution if self._is_symmetric else None
        run = self._recall.around(self._run)
        search = Search(run, self._independence, budget=self._budget.total, each_alone=each_alone)
        with contextlib.suppress(_BudgetUsed):
            yield from through_windows(learning(run, self._independence), windows)
            self._covers_windows = True
            yield from search
        self._coverage.is_exhausted = search.coverage.is_exhausted
        self._coverage.exhausted_bound = search.coverage.exhausted_bound
        self._coverage.gaps |= search.coverage.gaps  # those of the serial orders, which it has recalled

    def _run(self, choose: Chooser) -> Execution:
        if self._coverage.schedules >= (self._budget.systematic if self._covers_windows else self._budget.total):
            raise _BudgetUsed
        execution = self._executor.run(choose)
        self.testbed.remember(self._parts, self._executor.latest)
        self._coverage.add(execution)
        return execution

    def _find_suspects(self, suspects: dict[Hashable, HarmfulRace], limit: int | None) -> None:
        """Keep the simplest schedule for each cause."""
        for execution in self._executions:
            race = None if execution.is_recalled else self._judge_latest()
            if isinstance(race, Rule):
                self.testbed.dismissals[race] += 1
            elif race is not None and race.harm.cause not in self._confirmed_causes:
                known = suspects.setdefault(race.harm.cause, race)
                if complexity(execution) < complexity(known.run.execution):
                    suspects[race.harm.cause] = race
            if limit is not None and self._coverage.schedules >= limit:
                return
        self.is_finished = True

    def _judge_latest(self) -> HarmfulRace | Rule | None:
        """Judge the latest execution, or return None if a serial order explains it."""
        baseline = self.baseline
        run = RequestRun(self.testbed, self._executor.latest)
        # The oracle compares no bodies, so it cannot see that a quiet refusal is missing.
        is_explained = self._oracle.verdict(run.observation).problem is None and not baseline.accepts_too_many(run)
        if is_explained and not run.violations:
            return None
        judgment = judge_race(run, baseline, self.scenario)
        return HarmfulRace(judgment, run, baseline) if isinstance(judgment, Harm) else judgment

    def _simplest(self, race: HarmfulRace) -> HarmfulRace:
        """Shrink the schedule of an error, unless its subject already has one that is at least as bad."""
        earlier = [each.harm for each in self.found if each.harm.subject == race.harm.subject]
        is_repeat = worst([*earlier, race.harm]) is not race.harm
        if not race.harm.is_error or is_repeat or race.run.execution.preemptions <= 1:
            return race
        best = race

        def does_same_harm(execution: Execution) -> bool:
            nonlocal best
            candidate = None if execution.is_recalled else self._judge_latest()
            if not isinstance(candidate, HarmfulRace) or candidate.harm.cause != race.harm.cause:
                return False
            best = candidate
            return True

        simplest(
            lambda choose: self._recall.find(choose) or self._executor.run(choose),
            self._independence,
            race.run.execution,
            does_same_harm,
            min_preemptions=1,
            budget=self._budget.total,
        )
        return best

    def _confirmed(self, race: HarmfulRace) -> HarmfulRace | Rule:
        """Run a race again, and return it with what it does to a later request."""
        testbed = self.testbed
        schedule = race.run.execution.schedule
        again = testbed.run_anew(*self._parts, schedule=schedule)
        testbed.learn(race.run, again)  # a branch that only a race takes may have random values
        harm, repeated = (judge_race(run, race.baseline, self.scenario) for run in (race.run, again))
        if isinstance(harm, Rule):
            return harm
        is_repeated = isinstance(repeated, Harm) and (harm.cause == repeated.cause or repeated.is_error)
        if not is_repeated:
            return replace(race, harm=replace(harm, rule=Rule.UNCONFIRMED))
        is_double_submit = self.scenario is Scenario.DOUBLE_SUBMIT
        if harm.is_only_in_responses and is_double_submit and self._is_guarded_by_session(race.baseline):
            harm = harm.as_note(Rule.SHARED_SESSION)

        race = replace(race, harm=harm)
        if harm.invariant or harm.is_excused or not (harm.extra or harm.missing):
            return race
        for experiment in (self._with_repeat, self._with_retry, self._with_followers):
            race = experiment(race)
            if race.harm != harm:
                break
        return race

    def _with_repeat(self, race: HarmfulRace) -> HarmfulRace:
        """Make the first request once more. The endpoint is broken if no serial order explains its response."""
        wrong = without_times(race.harm.extra + race.harm.missing)
        if race.harm.is_damage and all(change.is_quantity for change in wrong):
            return race  # it is an error in any case, and the wrong number describes it best
        first, second = self._parts
        afterwards = self.testbed.run(first, second, first, schedule=race.run.execution.schedule, may_resume=True)
        if not is_broken(afterwards, race.baseline.serial):
            return race
        references = [self.testbed.run(first, second, first, may_resume=True)]
        if not self._is_symmetric:
            references.append(self.testbed.run(second, first, first))
        is_valid = any(race.baseline.answers[0].is_given_by(each.results[-1]) for each in references)
        # A request that is refused in any case may be refused in other words.
        if not is_broken(afterwards, references) or not (is_valid or afterwards.results[-1].has_failed):
            return race
        return replace(race, harm=as_broken(race.harm, race.run), run=afterwards, reference=references[0])

    def _with_retry(self, race: HarmfulRace) -> HarmfulRace:
        """Let a request try again that was told of its failure. That may repair the rows, or fail because of them."""
        baseline = race.baseline
        for actor, loser in enumerate(self._parts):
            response = race.run.results[actor].response
            if baseline.accepted(race.run)[actor] or response is None or response.ending is Ending.ACCEPTED:
                continue
            if loser.replayer.recording.delivery.retry not in (Retry.BY_USER, Retry.AFTER_EXCEPTION):
                continue
            with self.testbed.ignoring_obstacle(self._parts):
                if race.incident.is_repaired_by(loser):
                    return replace(race, harm=race.harm.as_note(Rule.REPAIRED))
                if race.harm.is_damage or not all(baseline.accepted(run)[actor] for run in baseline.serial):
                    continue
                retried = race.incident.run(loser)
                if not baseline.answers[actor].is_given_by(retried.results[-1]):
                    recording = loser.replayer.recording
                    harm = replace(race.harm, follower=recording.endpoint, follower_test=recording.test)
                    reference = self.testbed.run(self._parts[1 - actor], loser)
                    return replace(race, harm=as_broken(harm, race.run), run=retried, reference=reference)
        return race

    def _with_followers(self, race: HarmfulRace) -> HarmfulRace:
        judgment = self._followers.judge(race.incident)
        if isinstance(judgment, Harm):
            return replace(race, harm=judgment)
        return replace(race, harm=judgment.harm, run=judgment.run, reference=judgment.reference)

    def _is_guarded_by_session(self, baseline: SerialBaseline) -> bool:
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
                return baseline.accepts_both_with_pause(statement.ended + 1)
        return False
