"""The state machine of a check file without a model, which is learned from the baseline one call at a time."""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass

from fencepost.gate.engine.snapshots import Prefix
from fencepost.gate.inference.baseline import Baseline
from fencepost.gate.inference.imprints import Imprint
from fencepost.gate.target.arguments import Domain, ResultOf
from fencepost.model.base import Call, Ticket
from fencepost.storage.parts import Part

Issuers = Mapping[Ticket, str]
"""Some tickets, oldest first, and the operation that returned each."""


@dataclass(frozen=True)
class LearnedStep:
    """What a call does in a state."""

    before: Prefix
    call: Call
    after: Prefix
    result: object
    imprint: Imprint
    stamps: frozenset[Part]
    """See ``BaselineStep.stamps``."""
    effects: int = 0

    @property
    def changes_state(self) -> bool:
        """Besides the stored data, the state includes the tickets and the time."""
        return self.after != self.before

    @property
    def writes(self) -> bool:
        return self.changes_state and bool(self.imprint.changes)


class Operations:
    """The operations of a check file, and the values to try for their parameters."""

    def __init__(self, domains: Mapping[str, Sequence[Domain]]) -> None:
        self.names = list(domains)
        self._domains = domains
        self.issuers = {issuer for name in domains for issuer in self.issuers_for(name)}
        """The operations whose results are passed to others."""

    def issuers_for(self, name: str) -> list[str]:
        """Return the operations whose results this one takes."""
        return [domain.operation for domain in self._domains.get(name, ()) if isinstance(domain, ResultOf)]

    def values(self, name: str, tickets: Issuers) -> list[Sequence[object]]:
        """Return the values for each parameter, if these tickets exist."""
        return [
            [ticket for ticket, issuer in tickets.items() if issuer == domain.operation]
            if isinstance(domain, ResultOf)
            else domain
            for domain in self._domains[name]
        ]

    def calls(self, name: str, combinations: Iterable[tuple[object, ...]], tickets: Issuers) -> list[Call]:
        """Return a call for each combination of arguments. If it needs a ticket of its own, that is none of these."""
        ticket = next_ticket(tickets) if name in self.issuers else None
        return [Call(name, arguments, ticket) for arguments in combinations]


class LearnedMachine:
    """Asks the baseline about each step once."""

    def __init__(self, baseline: Baseline) -> None:
        self.steps: dict[tuple[Prefix, Call], LearnedStep] = {}
        self.tickets: dict[Prefix, Issuers] = {(): {}}
        """The tickets that exist in each state."""
        self._baseline = baseline
        self._states_by_key: dict[Hashable, Prefix] = {}

    def step(self, state: Prefix, call: Call) -> LearnedStep | None:
        """Return what the call does, or None if it needs a ticket that does not exist."""
        assert state in self.tickets, "these calls are not the name of a learned state"
        if not self._states_by_key:
            self._states_by_key[self._baseline.step(()).state_key] = ()
        if any(ticket not in self.tickets[state] for ticket in ticket_arguments(call)):
            return None
        if (state, call) not in self.steps:
            self.steps[state, call] = self._learn(state, call)
        return self.steps[state, call]

    def steps_by_operation(self, names: Iterable[str]) -> dict[str, list[LearnedStep]]:
        """Return the steps of these operations that are known so far."""
        by_operation: dict[str, list[LearnedStep]] = {name: [] for name in names}
        for step in self.steps.values():
            if step.call.function in by_operation:
                by_operation[step.call.function].append(step)
        return by_operation

    def _learn(self, state: Prefix, call: Call) -> LearnedStep:
        prefix = (*state, call)
        step = self._baseline.step(prefix)
        after = self._states_by_key.setdefault(step.state_key, prefix)
        if after not in self.tickets:
            tickets = dict(self.tickets[state])
            if call.ticket is not None and call.ticket in step.tickets:
                tickets[call.ticket] = call.function
            self.tickets[after] = tickets
        return LearnedStep(state, call, after, step.result, step.imprint, step.stamps, step.effects)


def next_ticket(tickets: Iterable[Ticket]) -> Ticket:
    return Ticket(1 + max((ticket.number for ticket in tickets), default=0))


def newest_first(tickets: Issuers) -> Issuers:
    return dict(reversed(list(tickets.items())))


def ticket_arguments(call: Call) -> list[Ticket]:
    return [argument for argument in call.arguments if isinstance(argument, Ticket)]
