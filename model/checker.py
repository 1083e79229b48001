"""The model checker: tries every sequence of calls within some bounds, and checks the guarantees after each call.

A node of the search is a ``History``: the rows, the clock, and all tickets that were ever issued. No ticket is
forgotten, so a worker can come back with any of its old ones. Any amount of time may pass between two calls.

Each operation is tried in each node, with each combination of a ``few`` values for its arguments. Its ``needs`` are
ignored, because a wrong operation may act where its author thinks that it does not. A transaction is one step, so these
sequences include all interleavings of the workers' transactions. Other tests check that the real ones are atomic.

Most nodes differ from another only in their old tickets, which cannot change what a call does. So the model runs once
for each combination of rows, clock and call. In the other nodes, only the guarantees about old tickets are checked.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product

from . import client, worker
from .arguments import FINISH_TIME, JITTER, RESPONSE, History
from .calls import Call
from .guarantees import find_breach
from .operations import QUEUE, RECEIVER, Caller, Operation
from .search import Search
from .tables import State
from .transitions import Transition

Known = dict[tuple[str, ...], Transition]
"""The calls that have been made with some rows and clock, by their operation and the text of their arguments."""


@dataclass(frozen=True)
class Scope:
    """A model, and the bounds of a search. A call that exceeds a bound is checked, but nothing after that call."""

    empty: State
    operations: Sequence[Operation]
    max_calls: int
    max_rows: Mapping[str, int]
    """By table."""
    max_tickets: int = 0
    max_time_ms: int = 0

    def __str__(self) -> str:
        bounds = {"calls": self.max_calls, **self.max_rows, "tickets": self.max_tickets, "ms": self.max_time_ms}
        return ", ".join(f"{name} <= {bound}" for name, bound in bounds.items() if bound)

    def search(self) -> Search[History, Transition]:
        known: dict[tuple[State, int], Known] = defaultdict(dict)

        def transitions(history: History) -> Iterator[Transition]:
            return self._transitions(history, known[history.state, history.now_ms])

        return Search(History(self.empty), transitions, self._next_histories)

    def _transitions(self, history: History, known: Known) -> Iterator[Transition]:
        for operation in self.operations:
            made_at = history.now_ms if history.now_ms and not operation.clock_positions else None
            options = [argument.few_options(history) for argument in operation.arguments]
            keys = product([operation.name], *(map(repr, values) for values in options))
            for key, values in zip(keys, product(*options), strict=True):
                if first := known.get(key):
                    yield first.repeated_after(history)
                else:
                    known[key] = Transition(history, Call(operation.name, *values, made_at=made_at))
                    yield known[key]

    def _next_histories(self, step: Transition) -> Iterator[History]:
        if not step.changes_state:
            return
        history = step.next_history()
        rows_fit = all(len(getattr(step.after, table)) <= count for table, count in self.max_rows.items())
        if rows_fit and len(history.tickets) <= self.max_tickets:
            for now_ms in range(history.now_ms, self.max_time_ms + 1):
                yield history.at(now_ms)


@dataclass(frozen=True)
class Result:
    states: int
    transitions: int
    counterexample: list[Call]
    """The shortest calls that break a guarantee. It is empty if all guarantees hold."""
    writers: set[str]
    """The operations that have changed a row. The search says little about any other."""


def check(scope: Scope) -> Result:
    search = scope.search()
    counterexample = []
    writers = set()
    for path in search.paths(scope.max_calls):
        if path[-1].changes_state:
            writers.add(path[-1].call.operation)
        if find_breach(path[-1], about_old_tickets=path[-1].is_repeated):
            counterexample = [step.call for step in path]
            break
    return Result(len(search.nodes), search.edge_count, counterexample, writers)


# The scopes of the harness. ``wider`` is its option --widen.


def one_job(wider: int = 0) -> Scope:
    """Long sequences: enough for both attempts of a job, a redrive, a third lease, and a stale worker after that."""
    rows = {"jobs": 1, "redrives": 1 + wider}
    return Scope(worker.State(), QUEUE, 8 + wider, rows, max_tickets=3 + wider, max_time_ms=4 + wider)


def several_jobs(wider: int = 0) -> Scope:
    """Shorter sequences, because two jobs have about the square of the states of one."""
    rows = {"jobs": 2 + wider, "redrives": 1}
    return Scope(worker.State(), QUEUE, 6 + wider, rows, max_tickets=3 + wider, max_time_ms=3)


def deliveries(wider: int = 0) -> Scope:
    """Both attempts of a job, with every response of ``send``. The other scopes can afford only one or two."""
    in_full = (RESPONSE, FINISH_TIME, JITTER)
    operations = [
        replace(
            operation, arguments=[each._replace(few=None) if each in in_full else each for each in operation.arguments]
        )
        for operation in QUEUE
        if operation.caller is Caller.PRODUCER or RESPONSE in operation.arguments
    ]
    return Scope(worker.State(), operations, 3 + wider, {"jobs": 1}, max_tickets=1 + wider, max_time_ms=2)


def events(wider: int = 0) -> Scope:
    return Scope(client.State(), RECEIVER, 4 + wider, {"ledger": 3 + wider})
