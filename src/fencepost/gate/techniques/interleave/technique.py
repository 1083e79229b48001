"""Runs two or three actors, each with a handle of its own, in every order of their requests that can matter.

Some sequential order of all calls must explain their results and the final state. Any call may also fail with a lock
error.
"""

import contextlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, islice, tee

from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.exploration import operation_parts
from fencepost.gate.engine.round_robin import round_robin
from fencepost.gate.results import SHORT
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, ScenarioTechnique
from fencepost.gate.techniques.interleave.explorer import Explorer, Limits
from fencepost.gate.techniques.interleave.races import Race, Races, digest
from fencepost.gate.techniques.interleave.removed_locks import around_removal
from fencepost.gate.techniques.interleave.tasks import race_tasks
from fencepost.gate.techniques.interleave.trials import ThreadsDiffer
from fencepost.gate.techniques.rivals import draw_rivals
from fencepost.model.base import WAIT, Call
from fencepost.model.explore import Scenario

# These hold at an effort of 1.
MAX_SCENARIOS = 12
SCHEDULES_PER_PAIR = 240
SCHEDULES_PER_SEQUENCE = 60
SCHEDULES_PER_TRIPLE = 120
# Once a stage has taken this many, it begins no further race.
SCHEDULES_OF_ALL_PAIRS = 400
SCHEDULES_OF_ALL_SEQUENCES = 200
SCHEDULES_OF_ALL_TRIPLES = 60

MIN_SCHEDULES = 24  # of a race, at any effort
PREEMPTIONS_OF_TRIPLES = 2
TRIPLES_WITH_REMOVED_LOCK = 3


class Interleave(ScenarioTechnique):
    name = "interleave"
    summary = "Runs two or three calls concurrently, in every order of their storage accesses that can matter."
    # On an exercise, a check can take half of the usual limit even on an idle machine.
    profile = Profile(races_in_threads=True, limit_factor=4)
    adds_waits = True

    def parts(self, target: Target) -> Sequence[str]:
        return [] if target.options.single_client else operation_parts(target)

    def run(self, context: CheckContext) -> None:
        with context.session:
            _with_explorer(context, _Stages(context).run)

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        if rivals := draw_rivals(context.random, context.target.model, scenario):
            explore_race(context, scenario, rivals)


def explore_race(context: CheckContext, scenario: Scenario, rivals: Sequence[Call]) -> None:
    """Explore the call of a scenario against one other actor. The session must have been entered."""
    race = Race(scenario, (tuple(rivals),))
    limits = Limits(budget(context, SCHEDULES_PER_SEQUENCE))
    explored = list(context.coverage.explored)
    try:
        _with_explorer(context, lambda explorer: explorer.explore([race], limits))
    finally:
        context.coverage.explored = explored  # the call may have a fault of its own, so this is no race of the table


def _with_explorer(context: CheckContext, explore: Callable[[Explorer], None]) -> None:
    """Explore with threads, and start over with processes if threads turn out to behave differently."""
    explorer = Explorer(context)
    with contextlib.suppress(ThreadsDiffer):
        explore(explorer)
        return
    context.coverage.explored = []
    explore(explorer)


def budget(context: CheckContext, schedules: int) -> int:
    return max(MIN_SCHEDULES, round(schedules * context.effort))


class _Stages:
    """The order of a check: the races that find the most come first."""

    def __init__(self, context: CheckContext) -> None:
        self._context = context
        self._scenarios = context.choose_scenarios(MAX_SCENARIOS)
        self._races: dict[str, Races | None] = {}  # by digest; None if the scenario cannot be set up

    def run(self, explorer: Explorer) -> None:
        self._explore_pairs(explorer)
        self._explore_removed_locks(explorer)
        race_tasks(self._context, [races.scenario for races in self._prepared])
        if not self._context.target.defines(WAIT):  # that function ages stored data, but not what a call has read
            self._explore_expiries(explorer)
        self._explore_sequences(explorer)
        self._explore_triples(explorer)

    def _explore_pairs(self, explorer: Explorer) -> None:
        """Race each outcome with each operation in any case, and then other scenarios and arguments within a budget."""
        context = self._context
        context.coverage.stage = "pairs of calls"
        end = explorer.schedules + budget(context, SCHEDULES_OF_ALL_PAIRS)
        schedules = budget(context, SCHEDULES_PER_PAIR)
        first_of_each = {(each.outcome, each.changes_state): each for each in reversed(self._scenarios)}
        essential = [each for each in self._scenarios if first_of_each[each.outcome, each.changes_state] is each]

        def first_pairs(*, both_write: bool) -> Iterator[Race]:
            return round_robin(races.first_pairs(both_write=both_write) for races in self._set_up(essential))

        if context.part == SHORT:  # the checks of the operations have these pairs, too
            first = round_robin(races.pairs()[:1] for races in self._set_up(essential))
        else:
            first = chain(first_pairs(both_write=True), first_pairs(both_write=False))
        first, done = tee(first)
        explorer.explore(first, Limits(schedules))

        explored = list(done)
        others = round_robin(races.pairs() for races in self._set_up(self._scenarios))
        _explore_until(explorer, end, (race for race in others if race not in explored), Limits(schedules))

    def _explore_removed_locks(self, explorer: Explorer) -> None:
        self._context.coverage.stage = "lock files that are deleted"
        triples = round_robin(
            races.triples() for races in self._prepared if digest(races.scenario) in explorer.removes_lock
        )
        limits = Limits(SCHEDULES_PER_SEQUENCE, plan=around_removal)
        explorer.explore(islice(triples, TRIPLES_WITH_REMOVED_LOCK), limits)

    def _explore_expiries(self, explorer: Explorer) -> None:
        self._context.coverage.stage = "expiring leases"
        races = round_robin(races.expiries() for races in self._prepared)
        self._explore_some(explorer, races, SCHEDULES_PER_SEQUENCE, SCHEDULES_OF_ALL_SEQUENCES)

    def _explore_sequences(self, explorer: Explorer) -> None:
        """An atomic call just falls between two calls of a sequence, which is like a pair in another scenario."""
        self._context.coverage.stage = "sequences of calls"
        early_returns = chain.from_iterable(races.early_returns() for races in self._overtaken(explorer))
        explorer.explore(islice(early_returns, 1), Limits(budget(self._context, SCHEDULES_PER_SEQUENCE)))
        overtaken = round_robin(races.sequences() for races in self._overtaken(explorer))
        others = explorer.divisible - explorer.overtaken
        divisible = round_robin(races.sequences() for races in self._prepared if digest(races.scenario) in others)
        races = chain(overtaken, divisible)
        self._explore_some(explorer, races, SCHEDULES_PER_SEQUENCE, SCHEDULES_OF_ALL_SEQUENCES)

    def _explore_triples(self, explorer: Explorer) -> None:
        """Race three calls in the scenarios whose call is not atomic, and in one whose call writes in any case."""
        self._context.coverage.stage = "three actors"
        writers = [races for races in self._prepared if races.scenario.changes_state]
        writers.sort(key=lambda races: races.scenario.result is None)  # prefer a claim that gets a job
        first = list(islice(chain.from_iterable(races.triples() for races in writers), 1))
        others = round_robin(races.triples() for races in self._overtaken(explorer))
        races = chain(first, (race for race in others if race not in first))
        self._explore_some(explorer, races, SCHEDULES_PER_TRIPLE, SCHEDULES_OF_ALL_TRIPLES, PREEMPTIONS_OF_TRIPLES)

    def _explore_some(
        self, explorer: Explorer, races: Iterator[Race], each: int, total: int, preemptions: int | None = None
    ) -> None:
        end = explorer.schedules + budget(self._context, total)
        _explore_until(explorer, end, races, Limits(budget(self._context, each), preemptions))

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


def _explore_until(explorer: Explorer, end: int, races: Iterator[Race], limits: Limits) -> None:
    """Explore one race after the other, until the explorer has run ``end`` schedules."""
    while explorer.schedules < end and (race := next(races, None)):
        explorer.explore([race], limits)
