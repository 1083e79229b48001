"""What a system promises, written as a pure model; and the one law by which every technique judges.

A model has a method for each operation: ``model.claim(state, "w", 1000)`` returns the state afterwards and the reply.
The real thing has a function of the same name: ``claim(handle, "w", 1000)`` does it and returns the reply. Everything
else follows from that: no technique knows what a queue is.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import groupby
from operator import attrgetter
from typing import Any, NamedTuple

Invariant = Callable[[Any, "Call", Any, object], bool]
"""Of a transition: the state before, the call, the state after, the reply."""
Step = tuple[Any, object]
"""The state after a call, and its reply."""
_allowed: dict[int, tuple[Model, dict[Any, dict[str, list[Call]]]]] = {}


class Ticket(NamedTuple):
    """Stands in a call for an object that an earlier call handed out: the model sees only its number."""

    number: int

    def __repr__(self) -> str:
        return f"t{self.number}"


class Call(NamedTuple):
    """One operation with its arguments. With a ``ticket``, the real function returns ``(reply, object)``, and the
    object is kept under that ticket for later calls.
    """

    function: str
    arguments: tuple[Any, ...] = ()
    ticket: Ticket | None = None

    def __str__(self) -> str:
        return f"{self.function}({', '.join(map(repr, self.arguments))})"


@dataclass(frozen=True, slots=True)
class Raised:
    """The reply of a call that raised an error of this name, whatever it said."""

    error: str
    message: str = field(default="", compare=False)


@dataclass(frozen=True, slots=True)
class _NoReply:
    def __repr__(self) -> str:
        return "no reply"


INDETERMINATE = _NoReply()
"""There was no reply, as the process died or was interrupted: the call was made whole, or not at all."""
ANYTHING = object()
"""Takes the place of a state where the model cannot know it."""
LOCKED = Raised("database is locked")
"""The call was refused because somebody else was at work."""


@dataclass(frozen=True, slots=True, eq=False)
class Some:
    """Stands in a right reply for what is no promise, such as a time or a random number: any value of this type."""

    kind: str

    def __eq__(self, other: object) -> bool:
        return type(other).__name__ == self.kind or (isinstance(other, Some) and other.kind == self.kind)

    def __hash__(self) -> int:
        return hash(self.kind)

    def __repr__(self) -> str:
        return f"some {self.kind}"


class Model:
    """The promise, without input and output. Each operation is a method ``name(state, *arguments) -> (state, reply)``.

    It returns a list of such steps if each of them is right. A state is a value that can be hashed.
    """

    empty: Any
    """The state of a new storage."""

    @cached_property
    def operations(self) -> list[str]:
        """The names of the methods that this model adds."""
        names = (name for kind in type(self).__mro__ for name in vars(kind) if not hasattr(Model, name))
        return [name for name in dict.fromkeys(names) if name[0] != "_" and callable(getattr(self, name))]

    _most: tuple[float, float] = math.inf, math.inf
    """After so many steps, no further state is explored; and none that needs more than so many calls."""
    smaller: Sequence[Model] = ()
    """Other finite worlds to explore, each a model with its own ``actions``; most models have none."""

    @property
    def worlds(self) -> Sequence[Model]:
        """All that are explored."""
        return (*self.smaller, self)

    @property
    def hooks(self) -> Mapping[str, Mapping[str, bool]]:
        """By operation, the places where the real function calls a function of its caller while it makes a change, in
        their order: ``fault("after-commit")``. For each: whether the change is kept if the process dies there.
        """
        return {}

    @property
    def invariants(self) -> Mapping[str, Invariant]:
        """What must hold of every transition of the model, by name: they find mistakes in the model itself."""
        return {}

    @property
    def probes(self) -> Sequence[Call]:
        """For a system that has no ``observe``: calls whose replies tell any two states apart."""
        return ()

    @property
    def variants(self) -> Sequence[Model]:
        """Models that differ a little, as by one option: a failure says if one of them explains it."""
        return ()

    def actions(self, state: Any) -> Iterable[Call]:
        """What may be asked in this state. Only finitely many states may be reached, so that all can be visited."""
        raise NotImplementedError

    def _steps(self, state: Any, call: Call) -> Sequence[Step]:
        """Make the call: each step that is right."""
        ticket = () if call.ticket is None else (call.ticket,)
        made = getattr(self, call.function)(state, *call.arguments, *ticket)
        return made if isinstance(made, list) else [made]

    def between(self, _state: Any, _call: Call) -> Sequence[Any]:
        """The states that a call leaves in the storage on its way, if it commits more than once."""
        return ()

    def beside(self, _state: Any, _call: Call) -> Iterable[Step]:
        """What is right as well while others are at work."""
        return ()

    @property
    def large(self) -> Model:
        """The world of random programs, which may be too large to be explored."""
        return self

    def hooked(self, before: Any, call: Call, after: Any, reply: object) -> Mapping[str, bool]:
        """The hooks that this transition reaches: all of its operation if it makes its change, otherwise none."""
        made = bool(reply) and not isinstance(reply, Raised) and after != before
        return self.hooks.get(call.function, {}) if made else {}

    def view(self, state: Any) -> object:
        """What ``observe`` must return in this state."""
        return state

    def key(self, state: Any) -> object:
        """Two states with the same key differ only by a symmetry, such as the time of day; one of them is explored."""
        return state

    def part(self, _call: Call) -> object:
        """In a long history: calls of different parts, as for different keys, have nothing to do with each other."""
        return None

    def excused(self, _call: Call, reply: object) -> bool:
        """Whether this reply may also mean that nothing was done, because somebody else was at work.

        Every error that says "database is locked", or came of one that does, is the reply ``LOCKED``. A library may
        have locks of its own, and errors for them. Without others at work, those are replies like any other.
        """
        if not isinstance(reply, Raised):
            return False
        return reply == LOCKED or "is locked" in reply.message or "lock timeout" in reply.message


class Operation(NamedTuple):
    """A call that the client of this number has made, and its result."""

    call: Call
    result: object
    client: int = 0


def steps(model: Model, state: Any, call: Call) -> Sequence[Step]:
    """Make the call in the model: each step that is right."""
    return model._steps(state, call)  # noqa: SLF001 - a public name could be that of an operation


def allowed(model: Model, state: Any) -> Mapping[str, list[Call]]:
    """What may be asked in this state, by operation. It is worked out once."""
    known = _allowed.setdefault(id(model), (model, {}))[1]
    if state not in known:
        by_operation = known.setdefault(state, {})
        for name, calls in groupby(model.actions(state), attrgetter("function")):
            by_operation.setdefault(name, []).extend(calls)
    return known[state]


def in_any_order(model: Model, state: Any, chains: Sequence[Sequence[Call]]) -> bool:
    """Whether each of these calls may be asked in each order that keeps that of every chain."""
    for number, (call, *rest) in ((number, chain) for number, chain in enumerate(chains) if chain):
        others = [*chains[:number], rest, *chains[number + 1 :]]
        if call.function not in allowed(model, state):  # there, the model need not be right
            return False
        if not all(in_any_order(model, after, others) for after, _ in steps(model, state, call)):
            return False
    return True


def first(states: Collection[Any]) -> Any:
    """One of them, and always the same one."""
    return min(states, key=repr) if len(states) > 1 else next(iter(states))


def same(one: Any, other: Any) -> bool:
    """Whether two replies are equal and of the same type: 1 is not True. The keys of a dict have no order."""
    if one is other or isinstance(other, Some):
        return bool(other == one)
    if type(one) is not type(other) and not (isinstance(one, tuple) and isinstance(other, tuple)):  # with names or not
        return False
    if isinstance(one, dict):
        return one.keys() == other.keys() and all(same(value, other[key]) for key, value in one.items())
    if isinstance(one, list | tuple):
        return len(one) == len(other) and all(map(same, one, other))
    return bool(one == other)


Round = tuple[Sequence[Operation], bool]
"""Calls that were made at the same time, and whether others were at work as well."""


def one_by_one(calls: Iterable[Operation]) -> list[Round]:
    """Calls that were made one after another, while nobody else was at work."""
    return [((done,), False) for done in calls]


def follow(model: Model, rounds: Iterable[Round], states: Iterable[Any] | None = None) -> set[Any]:
    """The possible states after these rounds, from ``states`` or a new storage on; empty if a reply is wrong."""
    states = {model.empty} if states is None else set(states)
    for made, concurrent in rounds:
        if ANYTHING in states:
            return states
        states = set().union(*(outcomes(model, state, made, concurrent=concurrent) for state in states))
    return states


class _Begun(NamedTuple):
    """A call that has committed a part, up to ``at``. Alone, it would pass all ``stops`` to one of ``ends``."""

    at: Any
    stops: Sequence[Any]
    ends: set[Any]


def outcomes(model: Model, state: Any, calls: Sequence[Operation | _Begun], *, concurrent: bool) -> set[Any]:
    """The law: every state to which some order of the calls leads in which each gets the reply that it got.

    Each call is made whole or not at all; of one without a reply, either may be true. ``concurrent``: somebody
    else was at work too, so that a call may be excused. If no order explains the replies, there is no such state.

    A call that commits more than once may have others between its commits. If they change something there, the model
    cannot say what the call makes of that: then ``ANYTHING`` is right.
    """
    if not calls:
        return {state}
    found: set[Any] = set()
    for number, made in enumerate(calls):
        rest = [*calls[:number], *calls[number + 1 :]]
        if isinstance(made, Operation):
            if number and 0 != made.client == getattr(calls[number - 1], "client", 0):
                continue  # it began after that one; only the first handle is shared by tasks or threads
            left = ends(model, state, made, concurrent=concurrent)
            stops: Sequence[Any] = [stop for stop in model.between(state, made.call) if stop != state] if rest else ()
        elif state == made.at:
            stops, left = made.stops, made.ends
        else:
            return {ANYTHING}
        for each in left:
            found |= outcomes(model, each, rest, concurrent=concurrent)
        for passed, stop in enumerate(stops if rest else (), 1):  # others go on from there
            found |= outcomes(model, stop, [*rest, _Begun(stop, stops[passed:], left)], concurrent=concurrent)
    return {ANYTHING} if ANYTHING in found else found


def ends(model: Model, state: Any, done: Operation, *, concurrent: bool) -> set[Any]:
    """The states in which this call may end with its reply."""
    call, reply, _ = done
    right = [*steps(model, state, call), *(model.beside(state, call) if concurrent else ())]
    if reply == INDETERMINATE:  # it was made whole, up to one of its commits, or not at all
        return {state, *model.between(state, call), *(after for after, _ in right)}
    left = {after for after, expected in right if same(reply, expected)}
    if concurrent and model.excused(call, reply):
        left |= {state, *model.between(state, call)}
    return left
