"""Spares a search the schedules that have run before: in the calibration, or in an earlier phase of the search."""

from collections import deque
from dataclasses import replace

from fencepost.schedules.executions import Execution
from fencepost.schedules.strategies import Chooser, Run

MAX_REMEMBERED = 128
"""Bounds the memory of a search with a large budget. A schedule that was forgotten just runs again."""


class Recall:
    """Like the search itself, this relies on actors that repeat themselves. So never confirm a failure with it."""

    def __init__(self) -> None:
        self._known: deque[Execution] = deque(maxlen=MAX_REMEMBERED)

    def add(self, execution: Execution) -> None:
        self._known.append(_recalled(execution))

    def around(self, run: Run) -> Run:
        """Return a ``Run`` that calls ``run`` only for a new schedule, and remembers that one."""

        def recall_or_run(choose: Chooser) -> Execution:
            if known := self.find(choose):
                return known
            execution = run(choose)
            self.add(execution)
            return execution

        return recall_or_run

    def find(self, choose: Chooser) -> Execution | None:
        """Return the execution to which a chooser leads, if that is known. If not, it must choose the same again."""
        candidates = list(self._known)
        depth = 0
        while candidates:
            steps = candidates[0].steps
            if depth == len(steps):
                return _recalled(candidates[0])
            actor = choose(steps[:depth], steps[depth].enabled)
            candidates = [each for each in candidates if depth < len(each.steps) and each.steps[depth].actor == actor]
            depth += 1
        return None


def _recalled(execution: Execution) -> Execution:
    """Copy the steps, because ``without_mirror_images`` changes them."""
    return replace(execution, steps=[replace(step) for step in execution.steps], is_recalled=True)
