"""The model of a check file that has none: whatever its functions do without faults is taken to be correct."""

import itertools
from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property

from fencepost.engine.baseline import Baseline
from fencepost.engine.excuses import KnownCall, declared_results, idle_results, is_among
from fencepost.engine.snapshots import Prefix
from fencepost.errors import ConfigError
from fencepost.model.base import WAIT, Call, ExplorationLimits, Model, Raised, Step, Ticket
from fencepost.storage.resources import Resources
from fencepost.target.arguments import Domain, ResultOf, domains_by_operation
from fencepost.target.operations import operation_error
from fencepost.target.target import Target
from fencepost.timeline import format_result

WRITING_PROBE_ROUNDS = 3  # a probe that writes, such as a pop, reveals one more item each time
FIRST_PROBE_TICKET = 9001  # far above the tickets of any scenario


def with_inferred_model(target: Target, resources: Resources) -> Target:
    """Return the target with a model that is inferred from its own behavior."""
    baseline = Baseline(target, resources)
    resources.callback(baseline.stop)
    return replace(target, model=InferredModel(target, baseline))


class InferredModel(Model):
    """Each public function of the check file is an operation. Its results come from the baseline, on demand.

    A state is the first sequence of calls that was found to lead to it.
    """

    empty: Prefix = ()
    # Every step is a real call in two processes.
    _exploration_limits = ExplorationLimits(transitions=150, depth=4)

    def __init__(self, target: Target, baseline: Baseline) -> None:
        self.baseline = baseline
        self._target = target
        self._wait_s = target.options.wait_s
        self._domains = domains_by_operation(target.module)
        self._ticket_sources = {
            domain.operation for domains in self._domains.values() for domain in domains if isinstance(domain, ResultOf)
        }
        self._known_steps: dict[tuple[Prefix, Call], Step] = {}
        self._states_by_key: dict[Hashable, Prefix] = {}
        self._views: dict[Prefix, object] = {}
        # For each state, the tickets that exist, and the operation that returned each.
        self._tickets: dict[Prefix, Mapping[Ticket, str]] = {(): {}}

    @property
    def operations(self) -> list[str]:
        names = list(self._domains)
        if self._wait_s:
            names.append(WAIT)
        return names

    def actions(self, state: Prefix) -> Iterator[Call]:
        tickets = self._tickets[state]
        new_ticket = Ticket(1 + max((ticket.number for ticket in tickets), default=0))
        for name, domains in self._domains.items():
            ticket = new_ticket if name in self._ticket_sources else None
            for arguments in itertools.product(*(_values(domain, tickets) for domain in domains)):
                yield Call(name, arguments, ticket)
        if self._wait_s and state and state[-1].function != WAIT:
            yield Call(WAIT, (self._wait_s,))

    def _steps(self, state: Prefix, call: Call) -> Sequence[Step]:
        if not self._states_by_key:
            self._states_by_key[self.baseline.step(()).state_key] = ()
        if any(argument not in self._tickets[state] for argument in _ticket_arguments(call)):
            return []
        if (state, call) not in self._known_steps:
            self._known_steps[state, call] = self._learn(state, call)
        return [self._known_steps[state, call]]

    def _learn(self, state: Prefix, call: Call) -> Step:
        prefix = (*state, call)
        step = self.baseline.step(prefix)
        after = self._states_by_key.setdefault(step.state_key, prefix)
        if after not in self._tickets:
            tickets = dict(self._tickets[state])
            if call.ticket is not None and call.ticket in step.tickets:
                tickets[call.ticket] = call.function
            self._tickets[after] = tickets
        return after, step.result

    def view(self, state: Prefix) -> object:
        if state not in self._views:
            self._views[state] = self.baseline.observation(state, self.probes)
        return self._views[state]

    @cached_property
    def probes(self) -> Sequence[Call]:
        """The calls whose result depends on the state: first those that only read, then the others, repeatedly."""
        results: defaultdict[Call, set[str]] = defaultdict(set)
        for (_, call), (_, result) in self._known_steps.items():
            if call.function != WAIT and not _ticket_arguments(call):
                results[call._replace(ticket=None)].add(repr(result))
        informative = [call for call, distinct in results.items() if len(distinct) > 1]
        reads = [call for call in informative if call.function not in self._writers | self._ticket_sources]
        writes = [call for call in informative if call not in reads]

        ticket_numbers = itertools.count(FIRST_PROBE_TICKET)
        probes = []
        for call in reads + writes * WRITING_PROBE_ROUNDS:
            if call.function in self._ticket_sources:
                probes.append(call._replace(ticket=Ticket(next(ticket_numbers))))
            else:
                probes.append(call)
        return tuple(probes)

    def excused(self, call: Call, reply: object) -> bool:
        """Under contention, also accept a result that is declared as busy, and "nothing to do" from a writer."""
        return super().excused(call, reply) or is_among(reply, self._excuses.get(call.function, ()))

    @cached_property
    def _writers(self) -> set[str]:
        """The operations that change the state. The very first call does not count: it may only create the tables."""
        return {call.function for (state, call), (after, _) in self._known_steps.items() if state and after != state}

    @cached_property
    def _excuses(self) -> dict[str, list[object]]:
        """For each operation, the results by which it may give up."""
        calls: defaultdict[str, list[KnownCall]] = defaultdict(list)
        for (state, call), (after, result) in self._known_steps.items():
            if state or after == state:  # the very first call may only create the tables
                calls[call.function].append(KnownCall(call, result, changes_state=after != state))
        return {
            name: declared_results(self._target.function(name).function) + idle_results(calls[name])
            for name in self._domains
        }

    def require_useful_calls(self) -> None:
        """Raise ``ConfigError`` if the exploration shows that checks would pass without trying anything."""
        results: defaultdict[str, list[object]] = defaultdict(list)
        for (_, call), (_, result) in self._known_steps.items():
            results[call.function].append(result)
        for name in self._domains:
            self._require_useful_operation(name, results[name])
        if all(after == state for (state, _), (after, _) in self._known_steps.items()):
            line = self._target.function("open").line
            raise ConfigError(f"{line}: no operation changes the stored data; make sure that open() uses its argument")

    def _require_useful_operation(self, name: str, results: Sequence[object]) -> None:
        function = self._target.function(name)
        if not results:
            sources = " and ".join(
                f"{domain.operation}()" for domain in self._domains[name] if isinstance(domain, ResultOf)
            )
            raise operation_error(function, f"is never called, because {sources} never returns a value to pass to it")
        first = results[0]
        if isinstance(first, Raised) and all(result == first for result in results):
            if self._target.function("open").returns_nothing:
                hint = "make open() return the handle"
            else:
                hint = "check the example values of its parameters"
            error = operation_error(function, f"always raises {first.error}; {hint}")
            error.program = [f"# {format_result(first)}"]
            raise error


def _values(domain: Domain, tickets: Mapping[Ticket, str]) -> Sequence[object]:
    """Return the values to try for a parameter, in a state with these tickets."""
    if isinstance(domain, ResultOf):
        return [ticket for ticket, operation in tickets.items() if operation == domain.operation]
    return domain


def _ticket_arguments(call: Call) -> list[Ticket]:
    return [argument for argument in call.arguments if isinstance(argument, Ticket)]
