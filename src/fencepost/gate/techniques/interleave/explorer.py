"""Explores the schedules of races, each to a given depth. A race can be taken up again later, to go deeper."""

import contextlib
from collections.abc import Callable, Hashable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import islice, product

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Topic, post
from fencepost.base.text import shorten
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.round_robin import round_robin
from fencepost.gate.engine.trial import failpoints_of
from fencepost.gate.explored import ExploredRace, Workload
from fencepost.gate.target.syntax import location_of
from fencepost.gate.target.target import Target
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
    was_call_intercepted,
)
from fencepost.schedules.executions import Action, Diverged, Execution, Gap, Inconclusive, ScheduledStep
from fencepost.schedules.footprints import Footprint, Space, conflict
from fencepost.schedules.independence import Independence
from fencepost.schedules.recall import Recall
from fencepost.schedules.search import Search, with_restarts
from fencepost.schedules.strategies import Chooser, Run, sampled

STEPS_PER_SCHEDULE = 25  # typical for two transactions
MAX_SAMPLED_SCHEDULES = 24
HIDDEN_COMMIT = "hidden-commit"  # in UNCHECKED
STATEMENT_WIDTH = 80
SWITCHES_PER_SAMPLE = 3  # on average


@dataclass(frozen=True)
class Limits:
    """How far each race is explored, unless it is complete earlier."""

    schedules: int
    preemptions: int | None = None
    reduced: int | None = None
    """How many of the schedules partial-order reduction may take to complete the race. By default, half of them."""
    plan: Callable[[Run], Iterator[Execution]] | None = None
    """Runs a few chosen schedules in place of a search."""


@dataclass
class _Progress:
    """What is kept of a race from one search to the next, so that no schedule has to run twice."""

    trials: Trials
    explored: ExploredRace
    independence: Independence = field(default_factory=new_independence)
    recall: Recall = field(default_factory=Recall)

    def start_over(self) -> None:
        self.independence = new_independence()
        self.recall = Recall()
        self.explored.preemption_bound = None


class Explorer:
    """Runs races in threads or in processes.

    Its methods raise ``Violation`` for a confirmed finding. With threads, they can also raise ``ThreadsDiffer``: what
    the explorer has shown is then void, and the caller must start over with processes.
    """

    def __init__(self, context: CheckContext, *, needs_processes: bool) -> None:
        self.spent = 0.0
        """How many schedules have run. A long one counts as several."""
        self.overtaken: set[str] = set()
        """The digests of the scenarios whose call is not one atomic step to other actors."""
        self.divisible: set[str] = set()
        """Those of the scenarios whose call uses separate data in separate steps, which a pair may not expose."""
        self.removes_lock: set[str] = set()
        """Those of the scenarios whose call deletes a file that it has locked."""
        self._context = context
        self._session = context.session
        self._needs_processes = needs_processes
        self._unfinished: list[_Progress] = []
        self._had_new_handles: set[Hashable] = set()
        self._surveyed: set[str] = set()

    def explore(self, race: Race, limits: Limits) -> None:
        """Explore a new race."""
        trials = Trials(self._session, race, self._hosting_for(race), self._context.pass_over)
        self._advance(_Progress(trials, ExploredRace(workload=race.workload, scenario=digest(race.scenario))), limits)

    def deepen(self, limits: Limits, until: float) -> None:
        """Go on with the races that have schedules left, until the explorer has spent this many in all.

        The workloads take turns, so that a budget for a few races is not spent on one pair of operations.
        """
        by_workload: dict[Workload, list[_Progress]] = {}
        for progress in self._unfinished:
            by_workload.setdefault(progress.explored.workload, []).append(progress)
        self._unfinished = []
        for progress in round_robin(by_workload.values()):
            if self.spent < until:
                self._advance(progress, limits)
            else:
                self._unfinished.append(progress)

    def _advance(self, progress: _Progress, limits: Limits) -> None:
        has_reused = progress.trials.hosting is Hosting.REUSED_HANDLES
        if has_reused:
            try:
                self._search(progress, limits)
            except ThreadsDiffer, ConfigError:
                raise
            except Exception:  # noqa: BLE001 - if the failure is real, it comes back on new handles
                progress.trials = replace(progress.trials, hosting=Hosting.THREADS)
                progress.start_over()
            else:
                return
        try:
            self._search_or_sample(progress, limits)
        except ScheduleFailed as failure:
            if not is_beyond_the_model(self._session, failure.race):
                raise confirm_and_shrink(progress.trials, failure) from None
            coverage = self._context.coverage
            coverage.explored = [other for other in coverage.explored if other is not progress.explored]
        except Inconclusive as reason:
            self._context.coverage.limit = str(reason)
        if has_reused:  # the failure has not come back
            self._session.reuse.note_failure()

    def _search_or_sample(self, progress: _Progress, limits: Limits) -> None:
        with contextlib.suppress(Diverged):
            self._search(progress, limits)
            return
        steps = SWITCHES_PER_SAMPLE  # a guess, until an execution has shown how many there are
        for _ in range(min(limits.schedules, MAX_SAMPLED_SCHEDULES)):
            switch_probability = SWITCHES_PER_SAMPLE / (steps + SWITCHES_PER_SAMPLE)  # below 1, even with few steps
            execution = self._run(progress.trials, progress.explored, sampled(self._context.random, switch_probability))
            steps = len(execution.steps)

    def _search(self, progress: _Progress, limits: Limits) -> None:
        with_restarts(partial(self._search_once, progress, limits), progress.start_over)

    def _search_once(self, progress: _Progress, limits: Limits) -> None:
        explored = progress.explored
        run = progress.recall.around(partial(self._run, progress.trials, explored))
        if limits.plan:
            _run_all(islice(limits.plan(run), limits.schedules))
            return
        revision = progress.independence.revision
        search = Search(
            run,
            progress.independence,
            budget=limits.schedules,
            max_preemptions=limits.preemptions,
            reduction_budget=limits.reduced,
        )
        _run_all(search)
        if progress.independence.revision != revision:  # the earlier search may have skipped too much
            explored.preemption_bound = None
        explored.claim(search.coverage)
        if action := search.coverage.gaps.get(Gap.HIDDEN_COMMIT):
            _report_hidden_commit(self._context.target, action)
        if not search.coverage.is_exhausted:
            self._unfinished.append(progress)

    def _run(self, trials: Trials, explored: ExploredRace, choose: Chooser) -> Execution:
        """Run one schedule, and count it if the call of the scenario could be paused at all."""
        context = self._context
        execution = trials.run(choose)
        self.spent += max(1, len(execution.steps) / STEPS_PER_SCHEDULE)
        if explored.scenario not in self.overtaken and _is_overtaken(execution):
            self.overtaken.add(explored.scenario)
        if not explored.schedules and _is_divisible(execution):
            self.divisible.add(explored.scenario)
        if not explored.schedules and steps_before_removal(execution) is not None:
            self.removes_lock.add(explored.scenario)
        if was_call_intercepted(execution):
            _, *others = actor_logs(execution)
            count_schedule(context, trials.race.scenario.call, sum(len(other.operations) for other in others))
            if not explored.schedules:
                context.coverage.explored.append(explored)
            explored.add(execution)
        return execution

    def _hosting_for(self, race: Race) -> Hosting:
        """The first race in each sort of scenario gets new handles, on which a call may take other paths."""
        if self._needs_processes:
            return Hosting.PROCESSES
        if race.rival_opens:
            return Hosting.THREADS
        scenario = race.scenario
        sort = (scenario.outcome, scenario.changes_state)
        if sort not in self._had_new_handles:
            self._had_new_handles.add(sort)
            return Hosting.THREADS
        reuse = self._session.reuse
        first_calls_matter = not self._session.target.conventions.has_long_lived_clients
        if reuse.is_allowed and first_calls_matter and digest(race.scenario) not in self._surveyed:
            self._surveyed.add(digest(race.scenario))
            reuse.survey(scenario, partial(failpoints_of, self._session, scenario))
        return Hosting.REUSED_HANDLES if reuse.is_allowed else Hosting.THREADS


def _run_all(executions: Iterable[Execution]) -> None:
    """Each execution is checked as it runs, so nothing is left to do with it."""
    for _ in executions:
        pass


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


def _conflicts_with_first(step: ScheduledStep, others: Iterable[ScheduledStep]) -> bool:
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


def _report_hidden_commit(target: Target, action: Action) -> None:
    if HIDDEN_COMMIT not in target.options.unchecked:
        statement = shorten(action.request.text, STATEMENT_WIDTH) if action.request else ""
        post(
            Topic.GAP,
            f"{location_of(target.module, 'open')}: `{statement}` possibly commits by itself, so no other call could"
            " run between its writes and their commit; send the COMMIT separately, or write"
            f" UNCHECKED = {[*target.options.unchecked, HIDDEN_COMMIT]}",
        )
