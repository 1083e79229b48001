"""Iterative preemption bounding: all schedules without a preemption, then those with one, and so on.

See "Iterative Context Bounding for Systematic Testing of Multithreaded Programs" (Musuvathi and Qadeer, 2007). Each
bound is a depth-first search from the start, which repeats a few schedules but keeps only the current path.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from fencepost.schedules.executions import Execution, ScheduledStep
from fencepost.schedules.independence import Independence
from fencepost.schedules.strategies import Run, replay, require_branch


@dataclass
class _State:
    """A state on the current path."""

    chosen: int
    untried: list[int]
    running: int | None
    """The actor that took the last step, if it can continue. Choosing any other one is a preemption."""
    preemptions: int
    """How many led to this state."""
    is_contended: bool = False
    """Whether any execution has a later step of another actor that depends on the next step of the running one.

    If none has, preempting it here is equivalent to preempting it one step later.
    """


class PreemptionBounding:
    """Iterates over executions, those with fewer preemptions first. Raises ``Diverged`` like ``Dpor``.

    If the actors are ``symmetric``, it does not matter which one begins, so the first one always does.
    """

    def __init__(
        self,
        run: Run,
        independence: Independence,
        max_preemptions: int | None = None,
        *,
        min_preemptions: int = 0,
        symmetric: bool = False,
    ) -> None:
        self.completed_bound: int | None = None
        """All schedules with up to this many preemptions have been explored, or equivalent ones."""
        self.is_complete = False
        """Whether that holds for any number of preemptions."""
        self._run = run
        self._independence = independence
        self._min_preemptions = min_preemptions
        self._max_preemptions = max_preemptions
        self._symmetric = symmetric
        self._was_cut_short = False

    def __iter__(self) -> Iterator[Execution]:
        bound = self._min_preemptions
        while not self.is_complete and (self._max_preemptions is None or bound <= self._max_preemptions):
            self._was_cut_short = False
            for execution in self._depth_first(bound):
                if execution.preemptions >= bound:  # the others have been yielded before
                    yield execution
            self.completed_bound = bound
            self.is_complete = not self._was_cut_short
            bound += 1

    def _depth_first(self, bound: int) -> Iterator[Execution]:
        path: list[_State] = []
        prefix: Sequence[ScheduledStep] = ()
        while True:
            expected = tuple(state.chosen for state in path)
            execution = self._run(replay(expected))
            yield execution
            require_branch(prefix, expected, execution)

            _extend(path, execution.steps)
            assert all(state.preemptions <= bound for state in path), "the path exceeds the bound"
            if self._symmetric and path:
                path[0].untried.clear()
            self._mark_contention(path, execution.steps)
            if not self._backtrack(path, bound):
                return
            prefix = execution.steps[: len(path) - 1]

    def _mark_contention(self, path: Sequence[_State], steps: Sequence[ScheduledStep]) -> None:
        for index, (state, step) in enumerate(zip(path, steps, strict=True)):
            if state.is_contended or not state.untried or state.running != step.actor:
                continue
            others = (later for later in steps[index + 1 :] if later.actor != step.actor or later.resumed)
            state.is_contended = bool(step.resumed) or any(
                self._independence.are_dependent(step.footprint, later.footprint) for later in others
            )

    def _backtrack(self, path: list[_State], bound: int) -> bool:
        """Shorten the path to the last state with an actor left to try. Return False if there is none."""
        while path:
            state = path[-1]
            if state.untried and (state.running is None or state.is_contended):
                if state.running is None or state.preemptions < bound:
                    state.chosen = state.untried.pop(0)
                    return True
                self._was_cut_short = True
            path.pop()
        return False


def _extend(path: list[_State], steps: Sequence[ScheduledStep]) -> None:
    """Add the states that an execution passed after the end of the path."""
    for step in steps[len(path) :]:
        running = None
        preemptions = 0
        if path:
            last = path[-1]
            running = last.chosen if last.chosen in step.enabled else None
            preemptions = last.preemptions + (last.running not in (None, last.chosen))
        untried = [actor for actor in step.enabled if actor != step.actor]
        path.append(_State(step.actor, untried, running, preemptions))
