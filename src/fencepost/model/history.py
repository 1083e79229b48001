"""Long histories of overlapping calls: whether one order of them explains all replies.

Each call takes effect at one instant between its beginning and its end; one without an answer at any time later, or
never. So an order is right if no call stands before one that had ended when it began. In the field, such a history is
called linearizable; the search is that of Wing and Gong, as Gavin Lowe improved it in "Testing for linearizability".
At the end: models of what such histories are mostly about, a register, and a store of keys and values.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from math import inf
from typing import Any, NamedTuple

from fencepost.model.base import INDETERMINATE, Call, Model, Operation, Raised, Step, ends, same

BUDGET_EVERY = 1000


class Made(NamedTuple):
    """A call, its reply, and when it began and ended, on a clock that all who call have in common."""

    call: Call
    result: object
    began: float
    ended: float = inf


class Undecided(Exception):
    """The search was ended before it had an answer."""


Budget = Callable[[int], None]
"""Called now and then with the number of configurations found so far. It raises ``Undecided`` to end the search."""


class _Configuration(NamedTuple):
    """A point in the search: which calls have taken effect, and the state that they lead to."""

    first: int  # all completed calls before this one have taken effect
    since: int  # and those whose bit, counted from ``first``, is set here
    state: Any
    lost: int  # a bit for each call without a reply that has taken effect


def explained(model: Model, history: Sequence[Made], budget: Budget | None = None) -> bool:
    """Whether there is such an order."""
    calls = sorted(history, key=lambda made: made.began)
    completed = [made for made in calls if made.result != INDETERMINATE]
    lost = [made for made in calls if made.result == INDETERMINATE]
    # A lost call never has to take effect. So if two configurations differ only in the lost calls they have used, and
    # one has used a subset of the other's, the other is redundant. Taking those with the fewest first finds the subset.
    by_lost_calls: list[list[_Configuration]] = [[] for _ in range(len(lost) + 1)]
    by_lost_calls[0].append(_Configuration(first=0, since=0, state=model.empty, lost=0))
    seen: dict[tuple[int, int, Any], list[int]] = {}
    count = 0
    for stack in by_lost_calls:
        while stack:
            here = stack.pop()
            if here.first == len(completed):
                return True
            used_before = seen.setdefault((here.first, here.since, here.state), [])
            if any(used & here.lost == used for used in used_before):
                continue
            used_before.append(here.lost)
            if budget and count % BUDGET_EVERY == 0:
                budget(count)
            count += 1
            for there in _successors(model, completed, lost, here):
                by_lost_calls[there.lost.bit_count()].append(there)
    return False


def _successors(
    model: Model, completed: Sequence[Made], lost: Sequence[Made], here: _Configuration
) -> Iterator[_Configuration]:
    """Let one more call take effect. It may be any call that began before the first of the remaining calls ended."""
    horizon = inf
    candidates = []
    for index in range(here.first, len(completed)):
        if completed[index].began > horizon:
            break
        if not here.since >> (index - here.first) & 1:
            candidates.append(index)
            horizon = min(horizon, completed[index].ended)

    for index in reversed(candidates):  # the stack then has the earliest on top
        call, reply, began, _ = completed[index]
        if began <= horizon:
            first = here.first
            since = here.since | 1 << (index - first)
            while since & 1:
                first += 1
                since >>= 1
            for state in ends(model, here.state, Operation(call, reply), concurrent=True):
                yield _Configuration(first, since, state, here.lost)

    yield from _after_a_lost_call(model, lost, here, horizon)


def _after_a_lost_call(
    model: Model, lost: Sequence[Made], here: _Configuration, horizon: float
) -> Iterator[_Configuration]:
    tried: list[Call] = []  # equal calls that have begun are interchangeable
    for index, (call, reply, began, _) in enumerate(lost):
        if began > horizon:
            break
        if not here.lost >> index & 1 and not any(same(call, other) for other in tried):
            tried.append(call)
            for state in ends(model, here.state, Operation(call, reply), concurrent=True) - {here.state}:
                yield here._replace(state=state, lost=here.lost | 1 << index)


def shortest(model: Model, history: Sequence[Made], budget: Budget | None = None) -> list[Made] | None:
    """The calls up to the first answer that no order explains, without later answers; None if all is right.

    If the budget ends after the history was found to be wrong, the result is the shortest prefix known to be wrong.
    """
    if explained(model, history, budget):
        return None
    times = sorted(made.ended for made in history if made.result != INDETERMINATE)
    low = 0
    high = len(times) - 1  # the history is wrong up to this time
    try:
        while low < high:
            middle = (low + high) // 2
            if explained(model, _until(history, times[middle]), budget):
                low = middle + 1
            else:
                high = middle
    except Undecided:
        pass
    return _until(history, times[high])


def _until(history: Sequence[Made], time: float) -> list[Made]:
    """The history as it was known at this time."""
    begun = (made for made in history if made.began <= time)
    return [made if made.ended <= time else Made(made.call, INDETERMINATE, made.began) for made in begun]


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
