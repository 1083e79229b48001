"""Rivals: the calls that another client makes in the middle of a call."""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import pairwise
from random import Random

from fencepost.gate.violations.violation import Violation
from fencepost.model.base import WAIT, Call, Model, Ticket
from fencepost.model.explore import Scenario
from fencepost.model.history import Operation
from fencepost.model.queries import allowed_calls, allowed_in_any_order, steps

MAX_ATTEMPTS = 8
MAX_RIVALS = 3  # enough to change a row and change it back, which defeats a comparison of the old and the new value
FIRST_RIVAL_TICKET = 1000  # far above the tickets of any scenario


def draw_rivals(random: Random, model: Model, scenario: Scenario) -> list[Call]:
    """Return calls that the model allows before, around and after the scenario's call. The list may be empty."""
    for _ in range(MAX_ATTEMPTS):
        rivals = _draw_sequence(random, model, scenario)
        if allowed_in_any_order(model.large, scenario.before, [[scenario.call], rivals]):
            return rivals
    return []


def _draw_sequence(random: Random, model: Model, scenario: Scenario) -> list[Call]:
    """Draw a few calls, of which all but the last one change the state."""
    state = random.choice([scenario.before, scenario.after])
    length = random.randint(1, MAX_RIVALS)
    # Only the arguments come from ``model.large``. Its extra operations, such as whole sessions, would be too slow.
    operations = sorted(allowed_calls(model, state).keys() - {WAIT})
    rivals: list[Call] = []
    while len(rivals) < length:
        is_last = len(rivals) == length - 1
        call = _draw_call(random, model, state, operations, must_write=not is_last)
        if call is None:
            break
        if call.ticket is not None:
            call = call._replace(ticket=Ticket(FIRST_RIVAL_TICKET + len(rivals)))
        rivals.append(call)
        state, _ = steps(model, state, call)[0]
    return rivals


def _draw_call(
    random: Random, model: Model, state: object, operations: Sequence[str], *, must_write: bool
) -> Call | None:
    """Draw an operation, then a type of result, and then a call. That gives rare results a fair chance."""
    for operation in random.sample(operations, len(operations)):
        calls_by_result_type: dict[type, list[Call]] = {}
        for call in allowed_calls(model.large, state).get(operation, ()):
            for after, result in steps(model, state, call):
                if after != state or not must_write:
                    calls_by_result_type.setdefault(type(result), []).append(call)
        if calls_by_result_type:
            return random.choice(random.choice(list(calls_by_result_type.values())))
    return None


def run_and_shrink[PauseT](
    trial: Callable[[PauseT | None, Sequence[Call]], Sequence[Operation]], pause: PauseT | None, rivals: Sequence[Call]
) -> Sequence[Operation]:
    """Return ``trial(pause, rivals)``. ``pause`` is the point at which the rivals pause, or None if they do not.

    If the trial raises ``Violation``, repeat it without the pause and with fewer rivals, and raise the simplest
    violation that occurs.
    """
    try:
        return trial(pause, rivals)
    except Violation as violation:
        simplest = _shrink_rivals(partial(trial, None), rivals)
        if simplest is None and pause is not None:
            simplest = _shrink_rivals(partial(trial, pause), rivals)
        raise simplest or violation from None


def _shrink_rivals(trial: Callable[[Sequence[Call]], object], rivals: Sequence[Call]) -> Violation | None:
    """Return the violation with as few of these rivals as possible, or None if the trial passes with all of them."""
    try:
        trial(rivals)
    except Violation as violation:
        for removed in rivals:
            fewer = [rival for rival in rivals if rival is not removed]
            if smaller := _shrink_rivals(trial, fewer):
                return smaller
        return violation
    return None


def have_overlapped(operations: Iterable[Operation]) -> bool:
    """Return whether a call is known to have started before an earlier one ended. On a single CPU, that is rare."""
    traces = sorted((each.trace for each in operations if each.trace), key=lambda trace: trace.started_ns)
    return any(first.ended_ns is not None and second.started_ns < first.ended_ns for first, second in pairwise(traces))
