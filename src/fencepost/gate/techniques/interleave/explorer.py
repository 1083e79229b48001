"""Explores the schedules of many races in turns, so that each has had its share when the time runs out."""

import contextlib
from collections import deque
from collections.abc import Callable, Generator, Hashable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from itertools import islice, product

from fencepost.base.errors import ConfigError, DeadlineExceeded
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.trial import failpoints_of
from fencepost.gate.explored import ExploredRace
from fencepost.gate.techniques.interleave.findings import confirm_and_shrink, is_beyond_the_model, new_independence
from fencepost.gate.techniques.interleave.races import Race, digest
from fencepost.gate.techniques.interleave.removed_locks import steps_before_removal
from fencepost.gate.techniques.interleave.trials import (
    Hosting,
    ScheduleFailed,
    ThreadsDiffer,
    Trials,
    actor_logs,
    count_schedule,
)
from fencepost.schedules.executions import Diverged, Execution, Inconclusive, Step
from fencepost.schedules.footprints import Footprint, Space, conflict
from fencepost.schedules.recall import Recall
from fencepost.schedules.search import Search
from fencepost.schedules.strategies import Chooser, Run, sampled

SCHEDULES_PER_TURN = 8  # enough for most pairs, and most bugs show in the second schedule
MAX_SAMPLED_SCHEDULES = 24
SWITCHES_PER_SAMPLE = 3  # on average


@dataclass(frozen=True)
class Limits:
    """How far each race is explored, unless it is complete earlier."""

    schedules: int
    preemptions: int | None = None
    plan: Callable[[Run], Iterator[Execution]] | None = None
    """Runs a few chosen schedules in place of a search."""


class Explorer:
    """Runs races in threads or, once that has proved to be misleading, in processes.

    Its methods raise ``Violation`` for a confirmed finding. They raise ``ThreadsDiffer`` once, when they switch to
    processes: what threads have shown is then void, and the caller must start over.
    """

    def __init__(self, context: CheckContext) -> None:
        self.schedules = 0
        self.overtaken: set[str] = set()
        """The digests of the scenarios whose call is not one atomic step to other actors."""
        self.divisible: set[str] = set()
        """Those of the scenarios whose call uses separate data in separate steps, which a pair may not expose."""
        self.removes_lock: set[str] = set()
        """Those of the scenarios whose call deletes a file that it has locked."""
        self._context = context
        self._session = context.session
        self._needs_processes = not context.may_use_threads
        self._had_new_handles: set[Hashable] = set()
        self._surveyed: set[str] = set()

    def explore(self, races: Iterable[Race], limits: Limits) -> None:
        """Give each race a turn, in order. Then let those that have schedules left take turns."""
        unfinished: deque[Generator[None]] = deque()

        def take_turn() -> None:
            if len(list(islice(unfinished[-1], SCHEDULES_PER_TURN))) < SCHEDULES_PER_TURN:
                unfinished.pop()

        try:
            for race in races:
                unfinished.append(self._turns(race, limits))
                take_turn()
            while unfinished:
                unfinished.rotate(-1)
                take_turn()
        except ThreadsDiffer:
            self._needs_processes = True
            raise
        finally:
            for turns in unfinished:
                turns.close()

    def _turns(self, race: Race, limits: Limits) -> Generator[None]:
        """Explore one race, and yield after each schedule."""
        trials = Trials(self._session, race, self._hosting_for(race), self._context.pass_over)
        explored = ExploredRace(workload=race.workload, scenario=digest(race.scenario))
        if trials.hosting is Hosting.REUSED_HANDLES:
            try:
                return (yield from self._search(trials, limits, explored))
            except (ThreadsDiffer, ConfigError):
                raise
            except Exception:  # noqa: BLE001 - if the failure is real, it comes back on new handles
                trials = replace(trials, hosting=Hosting.THREADS)
                self._session.reuse.forbid()
        try:
            yield from self._search_or_sample(trials, limits, explored)
        except ScheduleFailed as failure:
            if not is_beyond_the_model(self._session, race):
                raise confirm_and_shrink(trials, failure) from None
            coverage = self._context.coverage
            coverage.explored = [other for other in coverage.explored if other is not explored]
        except Inconclusive as reason:
            self._context.coverage.gap = str(reason)

    def _search_or_sample(self, trials: Trials, limits: Limits, explored: ExploredRace) -> Iterator[None]:
        with contextlib.suppress(Diverged):
            return (yield from self._search(trials, limits, explored))
        explored.preemption_bound = None
        steps = SWITCHES_PER_SAMPLE  # a guess, until an execution has shown how many there are
        for _ in range(min(limits.schedules, MAX_SAMPLED_SCHEDULES)):
            switch_probability = SWITCHES_PER_SAMPLE / (steps + SWITCHES_PER_SAMPLE)  # below 1, even with few steps
            execution = self._run(trials, explored, sampled(self._context.random, switch_probability))
            steps = len(execution.steps)
            yield

    def _search(self, trials: Trials, limits: Limits, explored: ExploredRace) -> Generator[None]:
        """Search, and start over once if the actors do not repeat themselves: a first call may fill a cache."""
        with contextlib.suppress(Diverged):
            return (yield from self._search_once(trials, limits, explored))
        yield from self._search_once(trials, limits, explored)

    def _search_once(self, trials: Trials, limits: Limits, explored: ExploredRace) -> Generator[None]:
        recall = Recall()

        def run(choose: Chooser) -> Execution:
            if known := recall.find(choose):
                self.schedules += 1  # the budgets limit how much is explored, whatever that costs
                return known
            execution = self._run(trials, explored, choose)
            recall.add(execution)
            return execution

        if limits.plan:
            for _ in islice(limits.plan(run), limits.schedules):
                yield
            return
        search = Search(run, new_independence(), budget=limits.schedules, max_preemptions=limits.preemptions)
        try:
            for _ in search:
                yield
        finally:
            explored.is_complete = search.coverage.complete
            explored.preemption_bound = search.coverage.preemption_bound

    def _run(self, trials: Trials, explored: ExploredRace, choose: Chooser) -> Execution:
        """Run one schedule, and count it if the call of the scenario could be paused at all."""
        context = self._context
        if context.deadline.has_expired:
            raise DeadlineExceeded
        context.coverage.position = f"schedule {explored.schedules + 1} of {_describe(trials.race)}"
        execution = trials.run(choose)
        self.schedules += 1
        if explored.scenario not in self.overtaken and _is_overtaken(execution):
            self.overtaken.add(explored.scenario)
        if not explored.schedules and _is_divisible(execution):
            self.divisible.add(explored.scenario)
        if not explored.schedules and steps_before_removal(execution) is not None:
            self.removes_lock.add(explored.scenario)
        first, *others = actor_logs(execution)
        if first.failpoints:
            count_schedule(context, trials.race.scenario.call, sum(len(other.operations) for other in others))
            if not explored.schedules:
                context.coverage.explored.append(explored)
            explored.schedules += 1
            explored.polled |= bool(execution.polled)
        return execution

    def _hosting_for(self, race: Race) -> Hosting:
        """The first race in each sort of scenario gets new handles, on which a call may take other paths."""
        if self._needs_processes:
            return Hosting.PROCESSES
        scenario = race.scenario
        sort = (scenario.outcome, scenario.changes_state)
        if sort not in self._had_new_handles:
            self._had_new_handles.add(sort)
            return Hosting.THREADS
        reuse = self._session.reuse
        if reuse.is_allowed and digest(race.scenario) not in self._surveyed:
            self._surveyed.add(digest(race.scenario))
            reuse.survey(scenario, partial(failpoints_of, self._session, scenario))
        return Hosting.REUSED_HANDLES if reuse.is_allowed else Hosting.THREADS


def _is_overtaken(execution: Execution) -> bool:
    """Return whether another actor got a step in between two steps of the first one, and conflicts with both."""
    steps = [step for step in execution.steps if step.footprint and step.action.wait is None]
    for index, step in enumerate(steps):
        if (
            step.actor != 0
            and _conflicts_with_first(step, steps[:index])
            and _conflicts_with_first(step, steps[index:])
        ):
            return True
    return False


def _conflicts_with_first(step: Step, others: Iterable[Step]) -> bool:
    return any(other.actor == 0 and conflict(step.footprint, other.footprint) for other in others)


def _is_divisible(execution: Execution) -> bool:
    """Return whether the first actor commits a write, or reads without a lock, and later uses other data.

    One rival can then conflict with the earlier step and the next with the later one, although none does with both.
    """
    footprints = [step.footprint for step in execution.steps if step.actor == 0]
    has_locked = False
    for index, footprint in enumerate(footprints):
        has_locked |= any(access.space is Space.LOCK and access.writes for access in footprint)
        commits = any(access.space is Space.DATA and access.writes for access in footprint)
        if (commits or not has_locked) and any(_use_other_data(footprint, later) for later in footprints[index + 1 :]):
            return True
    return False


def _use_other_data(one: Footprint, other: Footprint) -> bool:
    regions = ([access.region for access in footprint if access.space is Space.DATA] for footprint in (one, other))
    return any(not first.overlaps(second) for first, second in product(*regions))


def _describe(race: Race) -> str:
    return " against ".join(" then ".join(f"{call.function}()" for call in calls) for calls in race.actors)
