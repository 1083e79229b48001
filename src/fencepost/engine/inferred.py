"""The model of a file that has none: right is what its functions do while nobody disturbs them.

A state is the calls that have changed something, in their order.
"""

import itertools
from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from functools import cache, cached_property
from typing import Any

from fencepost.engine.baseline import Program, Quiet
from fencepost.errors import ConfigError
from fencepost.model.base import Call, Model, Raised, Step, Ticket, same
from fencepost.reproducer.inliner import returns_nothing
from fencepost.reproducer.render import replied
from fencepost.target.arguments import functions
from fencepost.target.functions import function_of

PROBE_ROUNDS = 3


class Undisturbed(Model):
    """Each public function of the file is an operation. What it does is found out when it is first asked."""

    empty: Program = ()
    _most: tuple[float, float] = 150, 4

    def __init__(self, subject: Any, wait_s: float | None) -> None:
        self.subject, self.functions = subject, functions(subject)
        self.givers = {each for choices in self.functions.values() for each in choices if isinstance(each, str)}
        self.seconds = wait_s
        self.quiet: Quiet  # whoever loads the file sets it: it asks the system that has this model
        self.made: dict[tuple[Program, Call], Step] = {}
        self.tickets: dict[Program, Mapping[Ticket, str]] = {(): {}}
        """In each state, which function has handed out each ticket."""
        self.states: dict[Hashable, Program] = {}  # for each that was found, the first program that led there

    @property
    def operations(self) -> list[str]:
        return [*self.functions, *(["wait"] if self.seconds else [])]

    def wait(self) -> None:
        """There is one: so the time stands still."""

    def actions(self, state: Program) -> Iterator[Call]:
        tickets = self.tickets[state]
        new = Ticket(1 + max((ticket.number for ticket in tickets), default=0))
        for name, parameters in self.functions.items():
            choices = [
                [ticket for ticket, giver in tickets.items() if giver == each] if isinstance(each, str) else each
                for each in parameters
            ]
            for arguments in itertools.product(*choices):
                yield Call(name, arguments, new if name in self.givers else None)
        if self.seconds and state and state[-1].function != "wait":
            yield Call("wait", (self.seconds,))

    def _steps(self, state: Program, call: Call) -> Sequence[Step]:
        if not self.states:
            self.states[self.quiet.make(())[-1]] = ()
        if any(isinstance(each, Ticket) and each not in self.tickets[state] for each in call.arguments):
            return []  # nobody has it yet
        if (state, call) not in self.made:
            reply, tickets, leaves = self.quiet.make(program := (*state, call))
            after = self.states.setdefault(leaves, program)
            if after not in self.tickets:
                new = {call.ticket: call.function} if call.ticket in tickets else {}
                self.tickets[after] = {**self.tickets[state], **new}
            self.made[state, call] = after, reply
        return [self.made[state, call]]

    @cache  # noqa: B019 - a model lives as long as its process
    def view(self, state: Program) -> object:
        return self.quiet.look(state, self.probes)

    @cached_property
    def changing(self) -> set[str]:
        """The functions that change something; the first call of all may only make the tables."""
        return {call.function for (state, call), (after, _) in self.made.items() if state and after != state}

    @cached_property
    def probes(self) -> Sequence[Call]:
        """Calls that do not always reply the same: those that change nothing, then the others, several times."""
        replies = defaultdict[Call, set[str]](set)
        for (_, call), (_, reply) in self.made.items():
            if call.function != "wait" and not any(isinstance(each, Ticket) for each in call.arguments):
                replies[call._replace(ticket=None)].add(repr(reply))
        telling = [call for call, several in replies.items() if len(several) > 1]
        reading = [call for call in telling if call.function not in self.changing | self.givers]
        numbers = itertools.count(9001)
        return tuple(
            call._replace(ticket=Ticket(next(numbers))) if call.function in self.givers else call
            for call in [*reading, *(call for _ in range(PROBE_ROUNDS) for call in telling if call not in reading)]
        )

    @cached_property
    def idle(self) -> list[tuple[str, object]]:
        """The functions that change something, each with a reply that says that there is nothing to do."""
        idle = ((call.function, reply) for (state, call), (after, reply) in self.made.items() if after == state)
        return [(name, it) for name, it in idle if name in self.changing and (it in (None, []) or type(it) is Raised)]

    def complain(self) -> None:
        """ConfigError if its functions show nothing, as their examples are wrong."""
        replies = defaultdict[str, list[object]](list)
        for (_, call), (_, reply) in self.made.items():
            replies[call.function].append(reply)
        opener = function_of(self.subject, "open")
        for name, parameters in self.functions.items():
            line = function_of(self.subject, name).line
            if name not in replies:
                needed = " and ".join(each for each in parameters if isinstance(each, str))
                raise ConfigError(f"{line}: {name} is never called: {needed} never returns anything for it")
            first = replies[name][0]
            if isinstance(first, Raised) and all(reply == first for reply in replies[name]):
                hint = "does open return it" if returns_nothing(opener) else "are its examples right"
                raise ConfigError(f"{line}: {name} always raises {first.error}: {hint}?", [f"# {replied(first)}"])
        if all(after == state for (state, _), (after, _) in self.made.items()):
            raise ConfigError(f"{opener.line}: no call ever changes what is stored: does open use its path?")

    def excused(self, call: Call, reply: object) -> bool:
        """Whoever changes something may find nothing to do, because somebody else is at work; who reads may not."""
        return super().excused(call, reply) or any(same(reply, it) for name, it in self.idle if name == call.function)
