"""Dynamic partial-order reduction: one execution for each class of equivalent schedules, and few more.

This is source-set DPOR with sleep sets, from "Optimal Dynamic Partial Order Reduction" (Abdulla, Aronis, Jonsson and
Sagonas, 2014). It requires that no actor disables another, which holds because beginning to wait is a step. The
exception is an actor that gives up on a lock, and so ends the waits of others. There, all enabled actors are tried.

The search is stateless: it reaches a state by repeating the steps before it. So it keeps only the current path.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from fencepost.schedules.executions import Execution, Step
from fencepost.schedules.footprints import Footprint
from fencepost.schedules.independence import Independence
from fencepost.schedules.strategies import Run, require_branch, without_preemption


@dataclass
class _State:
    """A state on the current path."""

    chosen: int
    enabled: tuple[int, ...]
    sleep: dict[int, Footprint]
    """The actors that need not be tried here, each with the footprint of its next step."""
    backtrack: set[int] = field(default_factory=set)
    """The actors that must be tried here."""


class Dpor:
    """Iterates over executions. Raises ``Diverged`` if the actors do not repeat themselves."""

    def __init__(self, run: Run, independence: Independence) -> None:
        self._run = run
        self._independence = independence
        self._path: list[_State] = []

    def __iter__(self) -> Iterator[Execution]:
        prefix: Sequence[Step] = ()
        while True:
            expected = tuple(state.chosen for state in self._path)
            execution = self._run(self._choose)
            yield execution
            require_branch(prefix, expected, execution)

            steps = execution.steps[: len(self._path)]
            self._reverse_races(steps, start=len(prefix))
            if not self._backtrack(steps):
                return
            prefix = steps[: len(self._path) - 1]

    def _choose(self, steps: Sequence[Step], enabled: tuple[int, ...]) -> int:
        depth = len(steps)
        if depth < len(self._path) and self._path[depth].chosen in enabled:
            return self._path[depth].chosen
        if depth == len(self._path):
            sleep = self._still_asleep(steps)
            if awake := [actor for actor in enabled if actor not in sleep]:
                self._path.append(_State(without_preemption(steps, awake), enabled, sleep))
                return self._path[-1].chosen
        return without_preemption(steps, enabled)  # the rest is redundant, but real actors have to finish

    def _still_asleep(self, steps: Sequence[Step]) -> dict[int, Footprint]:
        if not steps:
            return {}
        independence = self._independence
        return {
            actor: footprint
            for actor, footprint in self._path[-1].sleep.items()
            if not independence.are_dependent(independence.portable(footprint), steps[-1].footprint)
        }

    def _reverse_races(self, steps: Sequence[Step], start: int) -> None:
        """Find the races of the steps from ``start`` on, and plan an execution that reverses each."""
        happens_before: list[set[int]] = []
        for index, step in enumerate(steps):
            earlier_steps, races = self._predecessors(steps, happens_before, index)
            happens_before.append(earlier_steps)
            if index >= start:
                for earlier in races:
                    self._reverse(steps, happens_before, earlier, index)
            if step.timed_out:  # any of the others could have given up first
                self._path[index].backtrack.update(step.enabled)

    def _predecessors(
        self, steps: Sequence[Step], happens_before: Sequence[set[int]], index: int
    ) -> tuple[set[int], list[int]]:
        """Return all steps that happen before this one, and those among them that race with it."""
        step = steps[index]
        predecessors: set[int] = set()
        races = []
        for earlier in reversed(range(index)):
            if earlier in predecessors:
                continue
            is_own = steps[earlier].actor == step.actor
            is_race = not is_own and self._independence.are_dependent(steps[earlier].footprint, step.footprint)
            if is_race:
                races.append(earlier)
            if is_own or is_race or _ends_wait(steps[earlier], steps[earlier + 1], step.actor):
                predecessors |= {earlier, *happens_before[earlier]}
        return predecessors, races

    def _reverse(self, steps: Sequence[Step], happens_before: Sequence[set[int]], first: int, second: int) -> None:
        """Make sure that some execution takes the second step before the first."""
        between = [index for index in range(first + 1, second) if first not in happens_before[index]]
        witness = [*between, second]
        initials = {steps[index].actor for index in witness if happens_before[index].isdisjoint(witness)}
        assert initials, "no actor can begin the reversed race"
        state = self._path[first]
        if not initials <= set(state.enabled):
            return  # the second actor waits until the first step has been taken
        if initials.isdisjoint(state.backtrack | state.sleep.keys()):
            state.backtrack.add(min(initials))

    def _backtrack(self, steps: Sequence[Step]) -> bool:
        """Shorten the path to the last state with an actor left to try. Return False if there is none."""
        while self._path:
            state = self._path[-1]
            assert state.chosen not in state.sleep, "an actor was explored although it was asleep"
            state.sleep[state.chosen] = steps[len(self._path) - 1].footprint
            if untried := state.backtrack - state.sleep.keys():
                state.chosen = min(untried)
                return True
            self._path.pop()
        return False


def _ends_wait(step: Step, next_step: Step, actor: int) -> bool:
    """Return whether an actor had to wait until this step."""
    is_resumed = any(action.actor == actor for action in step.resumed)
    return is_resumed or (actor not in step.enabled and actor in next_step.enabled)
