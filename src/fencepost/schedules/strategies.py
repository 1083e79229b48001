"""Choosers, which decide who takes the next step of an execution."""

from collections.abc import Callable, Sequence
from random import Random

from fencepost.schedules.executions import ACTOR_NAMES, Diverged, Execution, Schedule, ScheduledStep

Chooser = Callable[[Sequence[ScheduledStep], tuple[int, ...]], int]
"""Receives the steps so far and the enabled actors, and returns one of those."""

Run = Callable[[Chooser], Execution]
"""Resets the storage, and runs the actors with this chooser."""


def without_preemption(steps: Sequence[ScheduledStep], enabled: Sequence[int]) -> int:
    """Stay with the current actor for as long as it can continue."""
    if steps and steps[-1].actor in enabled:
        return steps[-1].actor
    return enabled[0]


def serial(order: Sequence[int]) -> Chooser:
    """Run the actors one after the other."""
    return lambda _steps, enabled: min(enabled, key=order.index)


def replay(schedule: Sequence[int]) -> Chooser:
    """Follow a schedule as far as possible, and preempt no actor otherwise.

    Actors must finish even if they do not fit the schedule, so compare ``Execution.schedule`` afterwards.
    """

    def choose(steps: Sequence[ScheduledStep], enabled: tuple[int, ...]) -> int:
        if len(steps) < len(schedule) and schedule[len(steps)] in enabled:
            return schedule[len(steps)]
        return without_preemption(steps, enabled)

    return choose


def sampled(random: Random, switch_probability: float) -> Chooser:
    """Switch to another actor at random. This needs no determinism, and guarantees nothing."""

    def choose(steps: Sequence[ScheduledStep], enabled: tuple[int, ...]) -> int:
        others = [actor for actor in enabled if not steps or actor != steps[-1].actor]
        if others == list(enabled) or (others and random.random() < switch_probability):
            return random.choice(others)
        return steps[-1].actor

    return choose


def require_repeated(before: Sequence[ScheduledStep], now: Sequence[ScheduledStep]) -> None:
    """Raise ``Diverged`` unless an execution begins with the same steps as an earlier one."""
    for index, old in enumerate(before):
        new = now[index] if index < len(now) else None
        if new is None or new.enabled != old.enabled or new.shape != old.shape:
            message = f"the same schedule ran differently at step {index + 1}: {_difference(old, new)}"
            raise Diverged(message, (old.action.request, new.action.request if new else None))


def require_branch(prefix: Sequence[ScheduledStep], schedule: Schedule, execution: Execution) -> None:
    """Raise ``Diverged`` unless an execution has repeated these steps, and then followed the rest of the schedule."""
    require_repeated(prefix, execution.steps)
    if execution.schedule[: len(schedule)] != schedule:
        raise Diverged(f"after the same {len(prefix)} steps, actor {ACTOR_NAMES[schedule[-1]]} could not continue")


def _difference(old: ScheduledStep, new: ScheduledStep | None) -> str:
    if new is None:
        return f"{_describe(old)} did not happen again"
    if _describe(new) != _describe(old):
        return f"first {_describe(old)}, then {_describe(new)}"
    if new.enabled != old.enabled:
        return f"other actors were waiting during {_describe(old)}"
    return f"{_describe(old)} touched other data"


def _describe(step: ScheduledStep) -> str:
    request = step.action.request
    text = repr(request.text) if request else "the start"
    return f"{text} of actor {ACTOR_NAMES[step.actor]}"
