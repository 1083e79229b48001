"""Runs two or three actors, each with a handle of its own, in every order of their requests that can matter.

Some sequential order of all calls must explain their results and the final state. Any call may also fail with a lock
error.

A check searches broadly first, as in the iterative context bounding of CHESS (see ``schedules.bounding``): most races
need only one preemption, and what is hard to guess is the state and the calls. So every chosen race of two actors gets
all its schedules with one preemption before the search goes deeper into any.

The races are chosen in this order:

1. The *essential pairs*: each outcome of the call with each operation, each behavior with all rivals that conflict
   with it, and each scenario with its most promising rival. Further pairs follow, within a budget.
2. A lease that expires while its holder is paused, and that another actor takes over. Then, in each scenario, whatever
   expires between two requests of the call (see ``pauses``).
3. An actor with two or three calls, which can change a row and change it back. Then one that opens its handle.
4. The same races with more preemptions, and lastly three actors.

Actors start as threads. A failure counts only if it also occurs with a process for each actor, unless processes cannot
run the schedule at all. If it does not, or if an actor waits for a lock in memory, the check starts over with those.
"""

import contextlib
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from itertools import chain, islice

from fencepost.gate.building_blocks.rivals import draw_rivals
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.exploration import operation_parts
from fencepost.gate.engine.round_robin import round_robin
from fencepost.gate.results import SHORT, Priority
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, ScenarioTechnique
from fencepost.gate.techniques.interleave.explorer import Explorer, Limits
from fencepost.gate.techniques.interleave.races import Race, Races, digest
from fencepost.gate.techniques.interleave.removed_locks import around_removal
from fencepost.gate.techniques.interleave.second_open import SECOND_OPEN, check_second_open, races_with_open
from fencepost.gate.techniques.interleave.tasks import race_tasks
from fencepost.gate.techniques.interleave.trials import ThreadsDiffer
from fencepost.model.base import WAIT, Call
from fencepost.model.explore import Scenario

# These hold at an effort of 1.
MAX_SCENARIOS = 12
SCHEDULES_PER_RACE = 240
SCHEDULES_WITH_TWO_PREEMPTIONS = 120
SCHEDULES_PER_SEQUENCE = 60
# Once a stage has taken this many, it begins no further race.
SCHEDULES_OF_PAIRS = 200
SCHEDULES_OF_SEQUENCES = 200
SCHEDULES_OF_DIVISIBLE_CALLS = 100  # that is only a suspicion, which even the sync of a directory raises
SCHEDULES_IN_DEPTH = 200
SCHEDULES_OF_TRIPLES = 40

MIN_SCHEDULES = 24  # of a race or a stage, at any effort
TRIPLES_WITH_REMOVED_LOCK = 3
# Partial-order reduction completes a small race in fewer schedules than even a low bound takes, so it gets a try first.
REDUCED_AT_FIRST = 12
REDUCED_IN_DEPTH = 30


class Interleave(ScenarioTechnique):
    name = "interleave"
    summary = "Runs two or three calls concurrently, in every order of their storage accesses that can matter."
    profile = Profile(races_in_threads=True, priorities={SHORT: Priority.LIKELY})
    adds_waits = True

    def parts(self, target: Target) -> Sequence[str]:
        if target.options.single_client:
            return []
        return [*operation_parts(target), *([SECOND_OPEN] if target.recovered_parts else [])]

    def run(self, context: CheckContext) -> None:
        with context.session:
            if context.part == SECOND_OPEN:
                check_second_open(context)
            else:
                with_explorer(context, _Stages(context).run)

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        if rivals := draw_rivals(context.random, context.target.model, scenario):
            explore_race(context, scenario, rivals)


def explore_race(context: CheckContext, scenario: Scenario, rivals: Sequence[Call]) -> None:
    """Explore the call of a scenario against one other actor. The session must have been entered."""
    race = Race(scenario, (tuple(rivals),))
    limits = Limits(budget(context, SCHEDULES_PER_SEQUENCE))
    explored = list(context.coverage.explored)
    try:
        with_explorer(context, lambda explorer: explorer.explore(race, limits))
    finally:
        context.coverage.explored = explored  # the call may have a fault of its own, so this is no race of the table


def with_explorer(context: CheckContext, explore: Callable[[Explorer], None]) -> None:
    """Explore with threads, and start over with processes if threads turn out to behave differently."""
    if context.may_use_threads:
        with contextlib.suppress(ThreadsDiffer):
            explore(Explorer(context, needs_processes=False))
            return
        context.coverage.explored = []
    explore(Explorer(context, needs_processes=True))


def budget(context: CheckContext, schedules: int) -> int:
    return max(MIN_SCHEDULES, round(schedules * context.effort))


class _Stages:
    """The order of a check: the races that find the most come first."""

    def __init__(self, context: CheckContext) -> None:
        self._context = context
        self._scenarios = context.choose_scenarios(MAX_SCENARIOS)
        self._races: dict[str, Races | None] = {}  # by digest; None if the scenario cannot be set up
        schedules = budget(context, SCHEDULES_PER_RACE)
        # A low effort chooses fewer races, but does not give up this bound.
        self._one_preemption = Limits(max(schedules, SCHEDULES_PER_RACE), preemptions=1, reduced=REDUCED_AT_FIRST)
        self._two_preemptions = Limits(
            budget(context, SCHEDULES_WITH_TWO_PREEMPTIONS), preemptions=2, reduced=REDUCED_IN_DEPTH
        )
        self._any_preemptions = Limits(schedules)

    def run(self, explorer: Explorer) -> None:
        self._explore_pairs(explorer)
        race_tasks(self._context, [races.scenario for races in self._prepared])
        if not self._context.target.defines(WAIT):  # that function ages stored data, but not what a call has read
            self._explore_expiries(explorer)
        self._explore_sequences(explorer)
        self._explore_opens(explorer)
        self._explore_removed_locks(explorer)
        self._explore_in_depth(explorer)
        self._explore_triples(explorer)

    def _explore_pairs(self, explorer: Explorer) -> None:
        """Race the essential pairs in any case, and then the others within a budget."""
        end = self._end_of_stage(explorer, SCHEDULES_OF_PAIRS)
        explored: list[Race] = []
        for race in _unseen(self._essential_pairs(), explored):
            explorer.explore(race, self._one_preemption)
        conflicts = round_robin(races.conflicts() for races in self._prepared)
        pairs = round_robin(races.pairs() for races in self._prepared)
        _explore_until(explorer, end, _unseen(chain(conflicts, pairs), explored), self._one_preemption)

    def _essential_pairs(self) -> Iterator[Race]:
        """Yield each outcome with each operation, each behavior with all its conflicts, and each scenario once."""
        if self._context.part != SHORT:  # the checks of the operations have these pairs
            for both_write in (True, False):
                outcomes = self._first_of_each(lambda scenario: scenario.outcome)
                yield from round_robin(races.first_pairs(both_write=both_write) for races in outcomes)
            behaviors = self._first_of_each(self._context.exploration.behavior_of)
            yield from round_robin(races.conflicts() for races in behaviors)
        for races in self._set_up(self._scenarios):
            yield from races.pairs()[:1]

    def _first_of_each(self, key: Callable[[Scenario], Hashable]) -> Iterator[Races]:
        first: dict[Hashable, Scenario] = {}
        for scenario in self._scenarios:
            first.setdefault((key(scenario), scenario.changes_state), scenario)
        return self._set_up(first.values())

    def _explore_expiries(self, explorer: Explorer) -> None:
        races = round_robin(races.expiries() for races in self._prepared)
        _explore_until(explorer, self._end_of_stage(explorer, SCHEDULES_OF_SEQUENCES), races, self._one_preemption)
        for race in round_robin(races.pauses() for races in self._prepared):  # so few schedules need no budget
            explorer.explore(race, self._one_preemption)

    def _explore_sequences(self, explorer: Explorer) -> None:
        """An atomic call just falls between two calls of a sequence, which is like a pair in another scenario."""
        early_returns = chain.from_iterable(races.early_returns() for races in self._overtaken(explorer))
        overtaken = round_robin(races.sequences() for races in self._overtaken(explorer))
        others = explorer.divisible - explorer.overtaken
        divisible = round_robin(races.sequences() for races in self._prepared if digest(races.scenario) in others)
        end = self._end_of_stage(explorer, SCHEDULES_OF_SEQUENCES)
        _explore_until(explorer, end, chain(islice(early_returns, 1), overtaken), self._one_preemption)
        end = min(end, self._end_of_stage(explorer, SCHEDULES_OF_DIVISIBLE_CALLS))
        _explore_until(explorer, end, divisible, self._one_preemption)

    def _explore_opens(self, explorer: Explorer) -> None:
        if self._context.part != SHORT:
            for race in races_with_open(self._context, self._first_of_each(self._context.exploration.behavior_of)):
                explorer.explore(race, self._one_preemption)

    def _explore_removed_locks(self, explorer: Explorer) -> None:
        triples = round_robin(
            races.triples() for races in self._prepared if digest(races.scenario) in explorer.removes_lock
        )
        for race in islice(triples, TRIPLES_WITH_REMOVED_LOCK):
            explorer.explore(race, Limits(SCHEDULES_PER_SEQUENCE, plan=around_removal))

    def _explore_in_depth(self, explorer: Explorer) -> None:
        end = self._end_of_stage(explorer, SCHEDULES_IN_DEPTH)
        explorer.deepen(self._two_preemptions, until=end)
        explorer.deepen(self._any_preemptions, until=end)

    def _explore_triples(self, explorer: Explorer) -> None:
        """Race three calls in the scenarios whose call is not atomic, and in one whose call writes in any case."""
        writers = [races for races in self._prepared if races.scenario.changes_state]
        writers.sort(key=lambda races: races.scenario.result is None)  # prefer a claim that gets a job
        first = list(islice(chain.from_iterable(races.triples() for races in writers), 1))
        others = round_robin(races.triples() for races in self._overtaken(explorer))
        races = chain(first, (race for race in others if race not in first))
        limits = Limits(self._two_preemptions.schedules, preemptions=2)
        _explore_until(explorer, self._end_of_stage(explorer, SCHEDULES_OF_TRIPLES), races, limits)

    def _end_of_stage(self, explorer: Explorer, schedules: int) -> float:
        return explorer.spent + max(MIN_SCHEDULES, self._context.budget(schedules))

    def _set_up(self, scenarios: Iterable[Scenario]) -> Iterator[Races]:
        """Set up each scenario only when it is needed, so that the first one is raced before that of the others."""
        context = self._context
        for scenario in scenarios:
            key = digest(scenario)
            if key not in self._races:
                is_reachable = context.set_up(scenario)
                target = context.target
                of_scenario = Races(target.model, scenario, context.random, has_effects=target.effects is not None)
                self._races[key] = of_scenario if is_reachable else None
            if races := self._races[key]:
                yield races

    @property
    def _prepared(self) -> list[Races]:
        return [races for races in self._races.values() if races]

    def _overtaken(self, explorer: Explorer) -> list[Races]:
        return [races for races in self._prepared if digest(races.scenario) in explorer.overtaken]


def _unseen(races: Iterable[Race], seen: list[Race]) -> Iterator[Race]:
    """Yield the races that are not in ``seen``, and add them to it."""
    for race in races:
        if race not in seen:
            seen.append(race)
            yield race


def _explore_until(explorer: Explorer, end: float, races: Iterator[Race], limits: Limits) -> None:
    """Explore one race after the other, until the explorer has spent ``end`` schedules."""
    while explorer.spent < end and (race := next(races, None)):
        explorer.explore(race, limits)
