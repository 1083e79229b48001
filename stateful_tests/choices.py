"""A call as the choices that made it, so that it can be made again after another history.

The ticket of one lease means nothing once an earlier call is left out, but "the first current ticket" still does. The
state machine uses this to repeat calls, and the shrinker to remove some.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Self

from model.arguments import History
from model.calls import Call, Transition
from model.operations import Operation


@dataclass(frozen=True)
class Choice:
    """An operation, and for each argument the index of an option. An index that is too high wraps around."""

    operation: Operation
    indices: tuple[int, ...]

    @classmethod
    def of(cls, step: Transition) -> Self:
        """Return the choices behind a call. A value that is no option counts as the last one."""
        values = step.call.arguments
        indices = []
        for position, value in enumerate(values):
            options = list(step.operation.next_options(step.history, values[:position]))
            matches = (index for index, each in enumerate(options) if each == value and type(each) is type(value))
            indices.append(next(matches, len(options) - 1))
        return cls(step.operation, tuple(indices))

    def call_after(self, history: History) -> Call:
        indices = iter(self.indices)
        return Call.pick(self.operation, history, lambda options: options[next(indices) % len(options)])

    def with_index(self, position: int, index: int) -> Self:
        return replace(self, indices=(*self.indices[:position], index, *self.indices[position + 1 :]))

    def effective_call_after(self, history: History) -> Call:
        """Return the call or, if it would change nothing, a similar one that does: a claim waits until a job is due."""
        for call in self._similar_calls(history):
            if self.operation.apply(history.state, call.arguments)[0] != history.state:
                return call
        return self.call_after(history)

    def _similar_calls(self, history: History) -> Iterator[Call]:
        """Yield the call, and then those that differ from it in one choice."""
        call = self.call_after(history)
        yield call
        for position in range(len(self.indices)):
            options = list(self.operation.next_options(history, call.arguments[:position]))
            for index, option in enumerate(options):
                if option != call.arguments[position] and options.index(option) == index:
                    yield self.with_index(position, index).call_after(history)
