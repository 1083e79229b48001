"""Chooses the probes for a check file without a model.

Every operation that only reads is a probe, with all of its arguments. Writers follow, if their results depend on the
state, as that of ``pop`` does. The other writers come last, and then the readers again, since a writer may act on data
that no reader shows: only the next ``consume`` reveals that a cursor has stayed behind. Each group is sorted by name,
so that the order of the functions does not matter.
"""

import itertools
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from fencepost.gate.engine.probes import Probes
from fencepost.gate.inference.learned import Issuers, LearnedMachine, LearnedStep, Operations, newest_first
from fencepost.gate.target.arguments import combinations, varied_combinations
from fencepost.model.base import Call, Ticket

WRITING_ROUNDS = 3  # a probe that writes, such as a pop, reveals one more item each time
WRITES_PER_ROUND = 16  # shared equally by the writers
MIN_WRITES_PER_ROUND = 2  # of one writer
FIRST_PROBE_TICKET = 9001  # far above the tickets of any scenario


class ProbeChooser:
    """Classifies the operations by the steps that are known when it is created."""

    def __init__(self, machine: LearnedMachine, operations: Operations, streaks: Mapping[str, int]) -> None:
        steps = machine.steps_by_operation(sorted(operations.names))
        self._operations = operations
        self._streaks = streaks
        self._pure_readers = {name for name in steps if not any(step.writes for step in steps[name])}
        # The very first call may only create the tables, so a write does not count there.
        readers = [name for name in steps if not any(step.writes and step.before for step in steps[name])]
        self._constant_results = {
            name: steps[name][0].result for name in readers if len({repr(step.result) for step in steps[name]}) == 1
        }
        # One that always returns None can only reveal something by raising. It may also be a repair, so it comes last.
        self._silent_readers = [name for name, result in self._constant_results.items() if result is None]
        self._readers = [name for name in readers if name not in self._silent_readers]
        self._readers.sort(key=lambda name: name in self._constant_results)
        self._revealing = {name: _revealing_arguments(steps[name]) for name in steps if name not in readers}
        self._writers = [name for name, arguments in self._revealing.items() if arguments]
        silent = [name for name, arguments in self._revealing.items() if not arguments]
        self._silent_writers = [name for name in silent if not _resets(steps[name])]

    def probes(self, tickets: Issuers) -> Probes:
        """Return the probes for a trial that holds these tickets."""
        tickets = newest_first(tickets)
        numbers = itertools.count(FIRST_PROBE_TICKET)
        first_round, *later_rounds = self._writing_rounds(tickets)
        calls = []
        for call in [*self._reads(self._readers, tickets), *first_round]:
            calls.append(self._with_ticket(call, numbers))
            calls += [self._with_ticket(read, numbers) for read in self._reads_of_result(calls[-1])]
        last = [*self._reads(self._silent_readers, tickets), *self._silent_writes(tickets)]
        for call in itertools.chain(*later_rounds, last):
            calls.append(self._with_ticket(call, numbers))
        return Probes(tuple(calls), readers=self._pure_readers, constant_results=self._constant_results)

    def _reads(self, names: Sequence[str], tickets: Issuers) -> Iterator[Call]:
        for name in names:
            for arguments in combinations(self._operations.values(name, tickets)):
                yield Call(name, arguments)

    def _reads_of_result(self, probe: Call) -> Iterator[Call]:
        """Yield the reads of what a probe returns, such as ``get(find("a"))``."""
        if probe.ticket is not None:
            names = [name for name in self._readers if probe.function in self._operations.issuers_for(name)]
            yield from self._reads(names, {probe.ticket: probe.function})

    def _writing_rounds(self, tickets: Issuers) -> list[list[Call]]:
        """A write that takes a ticket is made once, and last: it could otherwise remove what the others would show."""
        rounds: list[list[Call]] = [[] for _ in range(max([WRITING_ROUNDS, *self._streaks.values()]))]
        with_tickets = []
        for name in self._writers:
            calls = self._writes(name, tickets)
            if self._operations.issuers_for(name):
                with_tickets += calls * self._streaks.get(name, 1)
                continue
            for calls_of_round in rounds[: max(WRITING_ROUNDS, self._streaks.get(name, 0))]:
                calls_of_round.extend(calls)
        return [*rounds, with_tickets]

    def _writes(self, name: str, tickets: Issuers) -> list[Call]:
        share = max(MIN_WRITES_PER_ROUND, WRITES_PER_ROUND // len(self._writers))
        candidates = itertools.islice(varied_combinations(self._operations.values(name, tickets)), 2 * WRITES_PER_ROUND)
        revealing = [arguments for arguments in candidates if _without_tickets(arguments) in self._revealing[name]]
        return [Call(name, arguments) for arguments in revealing[:share]]

    def _silent_writes(self, tickets: Issuers) -> Iterator[Call]:
        """A writer without arguments only acts on what is stored. It goes first, since another may overwrite that."""
        writes = [
            Call(name, arguments)
            for name in self._silent_writers
            for arguments in itertools.islice(varied_combinations(self._operations.values(name, tickets)), 1)
        ]
        for group in ([call for call in writes if not call.arguments], [call for call in writes if call.arguments]):
            if group and self._readers:
                yield from group
                yield from self._reads(self._readers, tickets)

    def _with_ticket(self, call: Call, numbers: Iterator[int]) -> Call:
        if call.function in self._operations.issuers:
            return call._replace(ticket=Ticket(next(numbers)))
        return call


def _resets(steps: Sequence[LearnedStep]) -> bool:
    """Return whether a writer leads from several states to a single one, as ``clear`` does. It reveals nothing."""
    writes = [step for step in steps if step.writes]
    return len({step.after for step in writes}) == 1 < len({step.before for step in writes})


def _revealing_arguments(steps: Sequence[LearnedStep]) -> set[tuple[object, ...]]:
    """Return the arguments, other than tickets, with which the result of an operation depends on the state."""
    results: defaultdict[tuple[object, ...], set[str]] = defaultdict(set)
    for step in steps:
        results[_without_tickets(step.call.arguments)].add(repr(step.result))
    return {arguments for arguments, distinct in results.items() if len(distinct) > 1}


def _without_tickets(arguments: tuple[object, ...]) -> tuple[object, ...]:
    return tuple(argument for argument in arguments if not isinstance(argument, Ticket))
