"""Runs two or three actors, each with a handle of its own, in every order of their requests that can matter.

Some sequential order of all calls must explain their results and the final state. Any call may also fail with a lock
error.
"""

import contextlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, islice, takewhile, zip_longest

from fencepost.engine.context import CheckContext
from fencepost.engine.exploration import operation_parts
from fencepost.model.base import WAIT, Call
from fencepost.model.explore import Scenario
from fencepost.target.target import Target
from fencepost.techniques.base import ScenarioTechnique
from fencepost.techniques.interleave.explorer import Explorer, Limits
from fencepost.techniques.interleave.races import Race, Races, digest
from fencepost.techniques.interleave.tasks import race_tasks
from fencepost.techniques.interleave.trials import ThreadsDiffer
from fencepost.techniques.rivals import draw_rivals

# These hold at an effort of 1.
MAX_SCENARIOS = 12
SCHEDULES_PER_PAIR = 100
SCHEDULES_PER_SEQUENCE = 60
SCHEDULES_PER_TRIPLE = 400
SCHEDULES_OF_ALL_SEQUENCES = 300  # then no further race begins
SCHEDULES_OF_ALL_TRIPLES = 100

MIN_SCHEDULES = 24  # of a race, at any effort
PREEMPTIONS_OF_TRIPLES = 2


class Interleave(ScenarioTechnique):
    name = "interleave"
    summary = "Runs two or three calls concurrently, in every order of their storage accesses that can matter."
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
    """Explore the call of a scenario beside one other actor. The session must have been entered."""
    race = Race(scenario, (tuple(rivals),))
    limits = Limits(_budget(context, SCHEDULES_PER_SEQUENCE))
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


def _budget(context: CheckContext, schedules: int) -> int:
    return max(MIN_SCHEDULES, round(schedules * context.effort))


class _Stages:
    """The order of a check: the races that find the most come first."""

    def __init__(self, context: CheckContext) -> None:
        self._context = context
        self._scenarios = context.scenarios(MAX_SCENARIOS)
        self._prepared: list[Races] = []

    def run(self, explorer: Explorer) -> None:
        self._explore_pairs(explorer)
        race_tasks(self._context, [races.scenario for races in self._prepared])
        if not self._context.target.defines(WAIT):  # that function ages stored data, but not what a call has read
            self._explore_expiries(explorer)
        self._explore_sequences(explorer)
        self._explore_triples(explorer)

    def _explore_pairs(self, explorer: Explorer) -> None:
        self._context.coverage.stage = "pairs of calls"
        writers = _in_turns(races.writer_pairs() for races in self._all_scenarios())
        readers = _in_turns(races.reader_pairs() for races in self._all_scenarios())
        explorer.explore(chain(writers, readers), Limits(_budget(self._context, SCHEDULES_PER_PAIR)))

    def _explore_expiries(self, explorer: Explorer) -> None:
        self._context.coverage.stage = "expiring leases"
        races = _in_turns(races.expiries() for races in self._prepared)
        self._explore_some(explorer, races, SCHEDULES_PER_SEQUENCE, SCHEDULES_OF_ALL_SEQUENCES)

    def _explore_sequences(self, explorer: Explorer) -> None:
        """An atomic call just falls between two calls of a sequence, which is like a pair in another scenario."""
        self._context.coverage.stage = "sequences of calls"
        races = _in_turns(races.sequences() for races in self._overtaken(explorer))
        self._explore_some(explorer, races, SCHEDULES_PER_SEQUENCE, SCHEDULES_OF_ALL_SEQUENCES)

    def _explore_triples(self, explorer: Explorer) -> None:
        """Race three calls in the scenarios whose call is not atomic, and in one whose call writes in any case."""
        self._context.coverage.stage = "three actors"
        writers = [races for races in self._prepared if races.scenario.changes_state]
        writers.sort(key=lambda races: races.scenario.result is None)  # prefer a claim that gets a job
        first = list(islice(chain.from_iterable(races.triples() for races in writers), 1))
        others = _in_turns(races.triples() for races in self._overtaken(explorer))
        races = chain(first, (race for race in others if race not in first))
        self._explore_some(explorer, races, SCHEDULES_PER_TRIPLE, SCHEDULES_OF_ALL_TRIPLES, PREEMPTIONS_OF_TRIPLES)

    def _explore_some(
        self, explorer: Explorer, races: Iterable[Race], each: int, total: int, preemptions: int | None = None
    ) -> None:
        """Explore one race after the other, until they have taken this many schedules in all."""
        end = explorer.schedules + _budget(self._context, total)
        schedules = _budget(self._context, each)
        affordable = takewhile(lambda _: explorer.schedules < end, races)
        explorer.explore(affordable, Limits(schedules, preemptions, turn=schedules))

    def _all_scenarios(self) -> Iterator[Races]:
        """Set up each scenario only when it is needed, so that the first one is raced before that of the others."""
        yield from list(self._prepared)
        for scenario in self._scenarios:
            self._prepared.append(Races(self._context.target.model, scenario, self._context.random))
            yield self._prepared[-1]

    def _overtaken(self, explorer: Explorer) -> list[Races]:
        return [races for races in self._prepared if digest(races.scenario) in explorer.overtaken]


def _in_turns(lists: Iterable[Sequence[Race]]) -> Iterator[Race]:
    """Yield the first race of each list, then the second one of each, and so on. Take each list only when needed."""
    remaining = []
    for races in lists:
        yield from races[:1]
        remaining.append(races[1:])
    for turn in zip_longest(*remaining):
        yield from filter(None, turn)
