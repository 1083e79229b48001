"""What the rules of the two state machines draw that depends on the model: prefixes, repetitions and kills."""

from collections.abc import Callable, Iterator
from itertools import chain, repeat
from typing import Any

from hypothesis import strategies as st
from hypothesis.stateful import precondition

from chaos.targets import Target
from model.arguments import History
from model.calls import Call
from model.comparison import Model
from model.operations import Operation
from model.transitions import Transition
from stateful_tests.cases.prefixes import Prefix, prefixes
from stateful_tests.cases.scenarios import chooser


def some_job_is(*statuses: str) -> Callable[[Any], Any]:
    """The precondition of a rule that would have nothing to do without a job in one of these statuses."""
    return precondition(lambda machine: machine.model.history.jobs(*statuses))


def any_prefix(target: type[Target]) -> st.SearchStrategy[Prefix]:
    """Draw the calls that lead to one of the named situations, or none."""
    return st.deferred(lambda: st.just(()) | st.sampled_from(list(dict.fromkeys(prefixes(target).values()))))


# Kills


def can_be_killed(machine: Any) -> bool:
    """A sequence has only one kill, since that takes as long as dozens of calls."""
    return not any(call.killed_at for call in machine.model.calls) and bool(_killable_operations(machine))


@st.composite
def killed_calls(draw: st.DrawFn) -> Call:
    """Draw a call of any operation that has prescribed hooks, and the hook at which its process gets SIGKILL."""
    machine = draw(st.runner())
    operation = draw(st.sampled_from(_killable_operations(machine)))
    call = Call.pick(operation, machine.model.history, chooser(draw))
    return call.with_kill(draw(st.sampled_from(list(operation.prescribed_hooks)))).as_it_happens(machine.model.rows)


def _killable_operations(machine: Any) -> list[Operation]:
    operations = machine.sqlite.target.operations
    return [each for each in operations if each.prescribed_hooks and each.is_worth_trying(machine.model.history)]


# Repetitions


def repetitions(model: Model, length: int, times: int) -> Iterator[Call]:
    """Yield calls like the latest ones that have changed a row. The model must make each before the next is asked for.

    Independent random calls rarely build anything, such as a job's fourth attempt, or three jobs that die at once.
    """
    changes = [step for step in model.steps if step.changes_state]
    for step in changes[-length:] * times:
        if step.operation.is_worth_trying(model.history):
            yield _call_like(step, model.history)


def _call_like(step: Transition, history: History) -> Call:
    """Return the call that has the same options, by their positions: "the first current ticket" is now another one.

    If that call would change nothing, vary one argument. A claim then waits until a job is due.
    """
    operation = step.operation
    positions = _positions_of_options(step)
    same = operation.pick_arguments(history, lambda options: options[next(positions) % len(options)])
    for values in chain([same], operation.variations(history, same)):
        if operation.apply(history.state, values)[0] != history.state:
            return Call(operation.name, *values)
    return Call(operation.name, *same)


def _positions_of_options(step: Transition) -> Iterator[int]:
    """A value that is no option counts as the plainest."""
    values = step.call.arguments
    for index, value in enumerate(values):
        options = list(map(repr, step.operation.next_options(step.history, values[:index])))
        yield options.index(repr(value)) if repr(value) in options else 0
    yield from repeat(0)  # for the arguments that the call has left out
