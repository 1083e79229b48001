"""A call of an operation, and what the model predicts for it."""

from collections.abc import Iterator, Mapping
from itertools import takewhile
from typing import Any, Self

from .arguments import Argument, History
from .operations import OPERATIONS, Choose, Operation, has_written
from .tables import State
from .worker import Lease


class RealCall:
    """A call of a function of the program under test, with the arguments that follow the connection."""

    def __init__(self, function: str, *arguments: object, **keywords: object) -> None:
        self.function = function
        self.arguments = arguments
        self.keywords = keywords

    def __str__(self) -> str:
        keywords = [f"{name}={literal(value)}" for name, value in self.keywords.items()]
        return f"{self.function}({', '.join(['con', *map(literal, self.arguments), *keywords])})"


class Call:
    """An operation of a model, with its arguments. Those that have a default in the model may be left out.

    If ``killed_at`` names a hook, the call gets SIGKILL there. ``made_at`` is the time of a call that has no argument
    for the time. By default, no time has passed since the previous call.
    """

    def __init__(
        self, operation: str, *arguments: Any, killed_at: str | None = None, made_at: int | None = None
    ) -> None:
        self.operation = operation
        self.arguments = arguments
        self.killed_at = killed_at
        self.made_at = made_at

    @classmethod
    def pick(cls, operation: Operation, history: History, choose: Choose) -> Self:
        """Return a call that is worth trying after this history."""
        return cls(operation.name, *operation.pick_arguments(history, choose))

    @classmethod
    def of(cls, operation: str, /, *, killed_at: str | None = None, made_at: int | None = None, **named: Any) -> Self:
        """Return the call that has these arguments. This is the inverse of ``by_name``."""
        values = []
        for argument in OPERATIONS[operation].arguments:
            name, _, key = argument.name.partition(".")
            if name not in named:
                break
            value = named[name][key] if key else named[name]
            if argument.is_ticket:
                value = Lease(**value)
            elif argument.is_ticket_list:
                value = [Lease(**ticket) for ticket in value]
            values.append(value)
        return cls(operation, *values, killed_at=killed_at, made_at=made_at)

    def __repr__(self) -> str:
        text = self.operation if self is REOPEN else str(self.real())
        return f"{text}, to be killed at {self.killed_at}" if self.killed_at else text

    def with_kill(self, hook: str | None) -> Call:
        return Call(self.operation, *self.arguments, killed_at=hook, made_at=self.made_at)

    def hooks(self, state: State) -> Mapping[str, int]:
        """Return the hooks that the call must reach in this state, and what a crash at each leaves of it."""
        operation = OPERATIONS[self.operation]
        return operation.hooks_reached(state, *operation.apply(state, self.arguments))

    def as_it_happens(self, state: State) -> Call:
        """Return the call without its kill if it need not reach that hook in this state, as when it is refused.

        The model knows that only of a prescribed hook. Of any other, it assumes that a call reaches it if it writes.
        """
        if not self.killed_at:
            return self
        operation = OPERATIONS[self.operation]
        if self.killed_at in operation.prescribed_hooks:
            is_reached = bool(self.hooks(state))
        else:
            is_reached = has_written(state, *operation.apply(state, self.arguments))
        return self if is_reached else self.with_kill(None)

    @property
    def times(self) -> list[int]:
        """What the clock reads during the call, as far as that is known."""
        if self.made_at is not None:
            return [self.made_at]
        return OPERATIONS[self.operation].times_in(self.arguments)

    @property
    def tickets(self) -> list[Lease]:
        """The tickets among the arguments, alone or in a list."""
        tickets = []
        for value in self.arguments:
            if isinstance(value, Lease):
                tickets.append(value)
            elif type(value) in (list, tuple):
                tickets += [item for item in value if isinstance(item, Lease)]
        return tickets

    def declared(self) -> Iterator[tuple[Argument, Any]]:
        """Yield the declaration of each argument that the call has, with its value."""
        return zip(OPERATIONS[self.operation].arguments, self.arguments, strict=False)

    def with_only(self, ticket: Lease | None) -> Call:
        """Return the same call with this ticket in place of its ticket, or of its whole list of tickets."""
        values = list(self.arguments)
        for position, argument in enumerate(OPERATIONS[self.operation].arguments):
            if argument.is_ticket:
                values[position] = ticket
            elif argument.is_ticket_list:
                values[position] = [ticket]
        return Call(self.operation, *values, killed_at=self.killed_at, made_at=self.made_at)

    def by_name(self) -> dict[str, Any]:
        """Return the arguments as the program takes them, by the names of its parameters."""
        values: dict[str, Any] = {}
        for argument, value in self.declared():
            name, _, key = argument.name.partition(".")
            if key:
                values.setdefault(name, {})[key] = value
            else:
                values[name] = as_real(value)
        return values

    def real(self) -> RealCall:
        """Return the same call as the program takes it. Numbers get their names, so that a report is easy to read."""
        keywords = self.by_name()
        optional = OPERATIONS[self.operation].optional
        unnamed = takewhile(lambda name: name not in optional and not isinstance(keywords[name], int), list(keywords))
        arguments = [keywords.pop(name) for name in unnamed]
        return RealCall(self.operation, *arguments, **keywords)


REOPEN = Call("reopen")
"""Closes the connection and opens a new one. In the model, nothing happens."""


def predict(state: State, call: Call) -> tuple[State, object]:
    """Return the state after the call, and the result that the program must give. A killed call has no result."""
    operation = OPERATIONS[call.operation]
    if call.killed_at and (call.killed_at not in operation.prescribed_hooks or call.hooks(state)):
        return operation.state_at(call.killed_at, state, call.arguments), None
    after, result = operation.apply(state, call.arguments)
    return after, as_real(result)


def as_real(value: object) -> object:
    """Return a value of the model as the program has it, with a dict for each ticket."""
    match value:
        case Lease():
            return value._asdict()
        case list():
            return list(map(as_real, value))
    return value


def literal(value: object) -> str:
    """Return a value as source code. A string gets double quotes, as in the project's style, unless it contains one."""
    if type(value) is dict:
        return "{" + ", ".join(f"{literal(key)}: {literal(item)}" for key, item in value.items()) + "}"
    if type(value) is list:
        return "[" + ", ".join(map(literal, value)) + "]"
    if type(value) is tuple:
        return "(" + ", ".join(map(literal, value)) + ("," if len(value) == 1 else "") + ")"
    text = repr(value)
    if type(value) in (str, bytes) and '"' not in text:
        return text.replace("'", '"')
    return text
