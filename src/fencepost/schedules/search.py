"""Explores the schedules of a set of actors within a budget, and says how far it got."""

import contextlib
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import islice

from fencepost.schedules.bounding import PreemptionBounding
from fencepost.schedules.dpor import Dpor
from fencepost.schedules.executions import Action, Diverged, Execution, Gap, HiddenWait, Request, ScheduledStep
from fencepost.schedules.independence import Independence
from fencepost.schedules.strategies import Chooser, Run

SHRINK_BUDGET = 300
"""The failure is known by then, so a simpler schedule is not worth more executions than this."""
MAX_RESTARTS = 2
"""A branch that only a race reaches, such as a retry, may fill a cache. The search then diverges once."""


@dataclass
class Coverage:
    """What a search has shown so far. Reports may claim only ``complete`` and ``preemption_bound``."""

    schedules: int = 0
    is_exhausted: bool = False
    """Whether every schedule is equivalent to one that was explored."""
    exhausted_bound: int | None = None
    """If not ``is_exhausted``: that still holds for the schedules with up to this many preemptions."""
    polled: Request | None = None
    """A request that an actor repeated in a loop. Both claims assume that such loops do nothing but wait."""
    gaps: dict[Gap, Action] = field(default_factory=dict)
    """The reasons why some interleavings have no schedule. With one of these, there is no claim."""

    @property
    def complete(self) -> bool:
        """Whether every possible interleaving is equivalent to one that was explored."""
        return self.is_exhausted and not self.gaps

    @property
    def preemption_bound(self) -> int | None:
        """If not ``complete``: that still holds for the interleavings with up to this many preemptions."""
        return None if self.gaps else self.exhausted_bound

    def add(self, execution: Execution) -> None:
        self.schedules += 1
        self.polled = self.polled or execution.polled
        self.gaps = execution.gaps | self.gaps


@dataclass
class Search:
    """Iterates over executions. Each is yielded right after it has run, before the storage is reset.

    Partial-order reduction gets half of the budget. If that is not enough, the rest goes to the schedules with the
    fewest preemptions, at most ``max_preemptions``. Raises ``Diverged`` if the actors do not repeat themselves.
    """

    run: Run
    independence: Independence
    budget: int = field(kw_only=True)
    max_preemptions: int | None = field(default=None, kw_only=True)
    reduction_budget: int | None = field(default=None, kw_only=True)
    """The share of partial-order reduction, if that is not to be half."""
    each_alone: Execution | None = field(default=None, kw_only=True)
    """If there are two actors that do the same: an execution of one by itself. Mirror images are then left out."""
    coverage: Coverage = field(default_factory=Coverage, init=False)

    def __iter__(self) -> Iterator[Execution]:
        while True:
            self.coverage = Coverage()
            revision = self.independence.revision
            with contextlib.suppress(HiddenWait):
                for execution in self._explore():
                    yield execution
                    if self.independence.revision != revision:
                        break  # what was skipped so far may not be redundant after all
                else:
                    return

    def _explore(self) -> Iterator[Execution]:
        run = learning(self.run, self.independence)
        dpor = Dpor(_without_mirror_images(run, self.each_alone) if self.each_alone else run, self.independence)
        if (yield from self._take(dpor, self.reduction_budget or (self.budget + 1) // 2)):
            self.coverage.is_exhausted = True
            return

        is_symmetric = self.each_alone is not None
        bounding = PreemptionBounding(run, self.independence, self.max_preemptions, symmetric=is_symmetric)
        try:
            yield from self._take(bounding, self.budget)
        finally:  # the caller may stop early
            self.coverage.is_exhausted = bounding.is_complete
            self.coverage.exhausted_bound = None if bounding.is_complete else bounding.completed_bound

    def _take(self, executions: Iterable[Execution], limit: int) -> Generator[Execution, None, bool]:
        """Yield executions until the search has had this many. Return whether none is left."""
        for execution in executions:
            self.coverage.add(execution)
            yield execution
            if self.coverage.schedules >= limit:
                return False
        return True


def with_restarts[ResultT](search: Callable[[], ResultT], start_over: Callable[[], None]) -> ResultT:
    """Return the result of a search, which starts over if the actors do not repeat themselves.

    ``start_over`` must drop what is known of earlier executions. Raise ``Diverged`` if the last attempt diverges too.
    """
    for _ in range(MAX_RESTARTS):
        with contextlib.suppress(Diverged):
            return search()
        start_over()
    return search()


def learning(run: Run, independence: Independence) -> Run:
    """Return a ``Run`` from whose executions the relation learns."""

    def run_and_learn(choose: Chooser) -> Execution:
        execution = run(choose)
        independence.learn_from(execution)
        return execution

    return run_and_learn


def _without_mirror_images(run: Run, alone: Execution) -> Run:
    """Return a ``Run`` in which A always writes first. ``alone`` is an execution of one of the actors by itself.

    This halves the schedules of two actors that do the same. Until one of them writes, both take the same steps as they
    do alone. So every schedule in which B writes first is the mirror image of one in which A does, and B can be made to
    wait for A's first write.
    """
    writes = [any(access.writes for access in step.footprint) for step in alone.steps]
    if not any(writes):
        return run
    reads = writes.index(True)

    def allowed(steps: Sequence[ScheduledStep], enabled: tuple[int, ...]) -> tuple[int, ...]:
        taken_by_a = sum(step.actor == 0 for step in steps)
        b_would_write_first = taken_by_a <= reads and len(steps) - taken_by_a == reads
        return (0,) if b_would_write_first and 0 in enabled else enabled

    def run_with_a_first(choose: Chooser) -> Execution:
        execution = run(lambda steps, enabled: choose(steps, allowed(steps, enabled)))
        for index, step in enumerate(execution.steps[: 2 * reads + 1]):
            step.enabled = allowed(execution.steps[:index], step.enabled)
        return execution

    return run_with_a_first


def simplest(
    run: Run,
    independence: Independence,
    failing: Execution,
    fails: Callable[[Execution], bool],
    *,
    min_preemptions: int = 0,
    budget: int = SHRINK_BUDGET,
) -> Execution:
    """Return the failing execution with the fewest preemptions, and then with the fewest waits.

    ``fails`` is called right after each candidate has run. The search ends after ``budget`` candidates. If the
    serial orders are known to pass, ``min_preemptions`` can be 1.
    """
    if complexity(failing) <= (min_preemptions, 0):
        return failing
    run = learning(run, independence)
    candidates = PreemptionBounding(run, independence, failing.preemptions, min_preemptions=min_preemptions)
    with contextlib.suppress(HiddenWait):  # the failure stands, although it may not be the simplest
        for execution in islice(candidates, budget):
            if complexity(execution) < complexity(failing) and fails(execution):
                failing = execution
            if complexity(failing) <= (execution.preemptions, 0):
                break
    return failing


def complexity(execution: Execution) -> tuple[int, int]:
    """Return a sort key that puts the execution first that is easiest to follow."""
    waits = sum(action.wait is not None for action in execution.actions)
    return (execution.preemptions, waits)
