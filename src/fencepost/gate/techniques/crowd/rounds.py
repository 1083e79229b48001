"""Draws the calls that the processes of ``crowd`` make at the same time."""

from collections.abc import Collection

from fencepost.gate.engine.context import CheckContext
from fencepost.model.base import WAIT, Call, Ticket
from fencepost.model.queries import allowed_calls, allowed_in_any_order, steps

MAX_DRAWS = 20
SAME_OPERATION_PROBABILITY = 0.5  # calls of one operation are the most likely to collide


class RoundDrawer:
    """Draws the rounds of one history."""

    def __init__(self, context: CheckContext, round_size: int) -> None:
        self._context = context
        self._random = context.random
        self._model = context.target.model.large
        self._round_size = round_size
        self._tickets_drawn = 0

    def draw_round(self, states: Collection[object]) -> list[Call]:
        """Return calls that are allowed in any order, in each of these states. A wait has a round to itself."""
        same_operation = self._random.random() < SAME_OPERATION_PROBABILITY
        calls: list[Call] = []
        states_after = states  # the possible states after the calls drawn so far, if they run in this order
        for _ in range(MAX_DRAWS):
            preferred = calls[-1].function if calls and same_operation else None
            call = self._draw_call(states_after, preferred)
            if call is None or len(calls) == self._round_size:
                break
            if call.function == WAIT:
                return calls or [call]
            if call.ticket is not None:
                call = call._replace(ticket=Ticket(self._tickets_drawn + 1))
            independent_calls = [[other] for other in (*calls, call)]
            if all(allowed_in_any_order(self._model, state, independent_calls) for state in states):
                calls.append(call)
                if call.ticket is not None:
                    self._tickets_drawn += 1
                states_after = {after for state in states_after for after, _ in steps(self._model, state, call)}
        return calls

    def _draw_call(self, states: Collection[object], preferred_operation: str | None) -> Call | None:
        """Return a call that is allowed in each of these states, or None if none is found."""
        # Sorted, because the order of a set can differ between runs with the same seed.
        allowed, *allowed_elsewhere = (allowed_calls(self._model, state) for state in sorted(states, key=repr))
        if not allowed:
            return None
        operations = [name for name in allowed if name == preferred_operation] or list(allowed)
        for _ in range(MAX_DRAWS):
            operation = self._random.choice(operations)
            call = self._random.choice(allowed[operation])
            has_tickets = self._context.session.call_log.has_tickets_for(call)
            if has_tickets and all(call in calls.get(operation, ()) for calls in allowed_elsewhere):
                return call
        return None
