"""Numbers the clients of a prefix, for a model that says which client makes each call."""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.gate.target.target import Target
from fencepost.model.base import Call
from fencepost.model.history import Operation


class Seating:
    """Techniques give the call of a scenario to client 0, and its rival to client 1. Those get their own prefix calls.

    For example, in ``put(); t1 = claim(); nack(t1)``, client 0 claims, since it will nack, and client 1 puts.
    ``actors`` has a call of each actor.
    """

    def __init__(self, target: Target, actors: Sequence[Call]) -> None:
        self._target = target
        self._numbers: dict[int, int] = {}
        for number, call in enumerate(actors):
            self._numbers.setdefault(target.client_for(call), number)
        self._next = len(actors)

    def client_for(self, call: Call) -> int:
        client = self._target.client_for(call)
        if client not in self._numbers:
            self._numbers[client] = self._next
            self._next += 1
        return self._numbers[client]

    def seated(self, operation: Operation) -> Operation:
        return replace(operation, client=self.client_for(operation.call))
