"""Lists the sequential orders that explain a history. The linearizability checker only tells whether there is one."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

from fencepost.model.base import Model
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.model.linearizability import final_states
from fencepost.model.queries import steps


@dataclass(frozen=True)
class Order:
    """One explanation of a history."""

    positions: tuple[int, ...]
    """The indices of the operations that took effect, in order. The others have failed, and left no trace."""
    state: Any
    """The state in which it ends."""
    is_sequential: bool
    """False if a call in it has an outcome that it has only with a fault or a rival, such as one of ``between``."""


def orders_of(
    model: Model, history: Sequence[Operation], starts: Collection[Any], ends: Collection[Any]
) -> Iterator[Order]:
    """Yield each order of whole calls that leads from one of the ``starts`` to one of the ``ends``."""
    search = _Search(model, history, ends)
    for state in sorted(starts, key=repr):
        yield from search.orders_from(frozenset(range(len(history))), state)


class _Search:
    def __init__(self, model: Model, history: Sequence[Operation], ends: Collection[Any]) -> None:
        self._model = model
        self._history = history
        self._ends = ends
        self._dead_ends: set[tuple[frozenset[int], Any]] = set()

    def orders_from(self, pending: frozenset[int], state: Any) -> Iterator[Order]:
        """Yield the orders of the pending operations that start in this state. An order may be repeated."""
        if not pending:
            if state in self._ends:
                yield Order((), state, is_sequential=True)
            return
        if (pending, state) in self._dead_ends:
            return
        is_dead_end = True
        deadline = min(self._history[position].end for position in pending)
        for position in sorted(pending):
            if self._history[position].start > deadline:
                continue
            for first in self._first_steps(position, state):
                for rest in self.orders_from(pending - {position}, first.state):
                    is_dead_end = False
                    yield Order(
                        first.positions + rest.positions, rest.state, first.is_sequential and rest.is_sequential
                    )
        if is_dead_end:
            self._dead_ends.add((pending, state))

    def _first_steps(self, position: int, state: Any) -> Iterator[Order]:
        """Yield the ways in which one operation can come next."""
        model = self._model
        operation = self._history[position]
        if operation.result is INDETERMINATE:
            complete = {after for after, _ in steps(model, state, operation.call)}
            may_have_failed = True
        else:
            complete = final_states(model, [replace(operation, contended=False)], [state])
            may_have_failed = operation.contended and model.excused(operation.call, operation.result)

        for after in sorted(complete, key=repr):
            yield Order((position,), after, is_sequential=True)
        if may_have_failed:
            yield Order((), state, is_sequential=True)
        for after in final_states(model, [operation], [state]) - complete:
            if not (may_have_failed and after == state):
                yield Order((position,), after, is_sequential=False)
