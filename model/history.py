"""Long histories of overlapping calls: whether one order of them explains all replies.

Each call takes effect at one instant between its beginning and its end; one without an answer at any time later, or
never. So an order is right if no call stands before one that had ended when it began. In the field, such a history is
called linearizable; the search is that of Wing and Gong, as Gavin Lowe improved it in "Testing for linearizability".
At the end: models of what such histories are mostly about, a register, and a store of keys and values.
"""

from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence
from math import inf
from typing import Any, NamedTuple

from fencepost.model.base import NO_REPLY, Call, Done, Model, Raised, Step, ends


class Made(NamedTuple):
    """A call, its reply, and when it began and ended, on a clock that all who call have in common."""

    call: Call
    reply: object
    began: float
    ended: float = inf


def explained(model: Model, history: Sequence[Made]) -> bool:
    """Whether there is such an order. It keeps what has been tried: a set of calls and the state that they lead to."""
    calls = sorted(history, key=lambda made: made.began)
    answered = sum(made.reply != NO_REPLY for made in calls)
    start = (0, 0, model.empty)
    tried, left = {start}, [(*start, answered)]
    while left:
        first, made_since, state, rest = left.pop()
        if not rest:
            return True
        for number in _next(calls, first, made_since):
            call, reply, *_ = calls[number]
            at, since = first, made_since | 1 << (number - first)
            while since & 1:  # the same calls and this one, in the same form
                at, since = at + 1, since >> 1
            for after in ends(model, state, Done(call, reply), concurrent=True):
                if (there := (at, since, after)) not in tried:
                    tried.add(there)
                    left.append((*there, rest - (reply != NO_REPLY)))
    return False


def _next(calls: Sequence[Made], first: int, made: int) -> Iterator[int]:
    """The calls that may come next: none of the others that are left had ended before they began.

    All before ``first`` are made, and those whose bit, counted from there, is set in ``made``.
    """
    end, possible = inf, []
    for number in range(first, len(calls)):
        if calls[number].began > end:
            break
        if not made >> (number - first) & 1:
            possible.append(number)
            end = min(end, calls[number].ended)
    return (number for number in reversed(possible) if calls[number].began <= end)


def parts(model: Model, history: Sequence[Made]) -> dict[Any, list[Made]]:
    """The calls that have nothing to do with each other, as the model says; an order of each is enough."""
    found: dict[Any, list[Made]] = {}
    for made in history:
        found.setdefault(model.part(made.call), []).append(made)
    return found


def shortest(model: Model, history: Sequence[Made]) -> list[Made] | None:
    """The calls up to the first answer that no order explains, without later answers; None if all is right."""
    ends = sorted(made.ended for made in history if made.reply != NO_REPLY)

    def until(end: float) -> list[Made]:
        known = (made for made in history if made.began <= end)
        return [made if made.ended <= end else Made(made.call, NO_REPLY, made.began) for made in known]

    if explained(model, history):
        return None
    return until(ends[bisect_left(ends, x=True, hi=len(ends) - 1, key=lambda end: not explained(model, until(end)))])


FAILED = Raised("failed")
"""What a history says of a call that did nothing."""


class Register(Model):
    """``read`` returns the value; ``write`` and ``cas`` return what they were given, as Jepsen notes it."""

    empty = None

    def read(self, state: Any) -> Step:
        return state, state

    def write(self, _state: Any, value: Any) -> Step:
        return value, value

    def cas(self, state: Any, old: Any, new: Any) -> Step:
        return (new, (old, new)) if state == old else (state, FAILED)

    def excused(self, call: Call, reply: object) -> bool:
        return reply == FAILED and call.function != "cas"


class Store(Model):
    """``get``, ``put`` and ``append``, each with a key. Each key is a part of its own."""

    empty = ""

    def part(self, call: Call) -> object:
        return call.arguments[0]

    def get(self, state: str, _key: str) -> Step:
        return state, state

    def put(self, _state: str, _key: str, value: str) -> Step:
        return value, value

    def append(self, state: str, _key: str, value: str) -> Step:
        return state + value, value

    def excused(self, _call: Call, reply: object) -> bool:
        return reply == FAILED


REGISTERS: Mapping[str, Model] = {"register": Register(), "store": Store()}
