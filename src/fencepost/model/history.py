"""Histories: calls with their results, and with the times at which they started and ended.

Times are numbers on a clock that all clients share. One operation precedes another if it ends strictly before the
other starts; otherwise the two overlap. A caller that knows only the order of its operations builds them without
times, and lets ``in_sequence`` and ``overlapping`` assign logical ones::

    history = in_sequence(setup)
    history += overlapping(race, start=next_time(history))
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

from fencepost.findings.traces import CallTrace
from fencepost.model.base import Call


class _Indeterminate:
    def __repr__(self) -> str:
        return "no result"

    def __reduce__(self) -> str:
        # Pickled by name, so that it keeps its identity when a child process sends it.
        return "INDETERMINATE"


INDETERMINATE: Final = _Indeterminate()
"""The result of a call that never returned, because it was interrupted or its process died."""

SHARED_CLIENT = 0
"""The only client that several threads or tasks may use at once. Any other client makes one call at a time."""


@dataclass(frozen=True, slots=True)
class Operation:
    """One call in a history, and its result.

    An operation whose result is ``INDETERMINATE`` takes effect between its start and its end, or never. If it may
    still take effect at any later time, its end is ``math.inf``.
    """

    call: Call
    result: object
    client: int = SHARED_CLIENT
    start: float = 0
    end: float = 0
    contended: bool = False
    """Whether other clients may have been active during the call, so ``Model.excused`` and ``Model.beside`` apply."""
    trace: CallTrace | None = field(default=None, compare=False, repr=False)
    """What the call did, if that was recorded. The model never sees it."""
    seconds: float = field(default=0, compare=False, repr=False)
    """How much simulated time has passed within the call, as when it polls."""

    @property
    def stopped_in_open(self) -> bool:
        """Whether the client had no handle yet, and the call got no further than ``open``."""
        return self.trace is not None and self.trace.stopped_in_open

    def timed(self, start: float, end: float, *, contended: bool) -> Operation:
        """Return a copy with these times. ``dataclasses.replace`` would be too slow for the engine's hottest path."""
        return Operation(self.call, self.result, self.client, start, end, contended, self.trace, self.seconds)


def in_sequence(operations: Iterable[Operation], start: float = 0) -> list[Operation]:
    """Assign logical times from ``start`` on, so that each operation precedes the next."""
    return [
        operation.timed(start + step, start + step, contended=operation.contended)
        for step, operation in enumerate(operations)
    ]


def overlapping(operations: Sequence[Operation], start: float = 0) -> list[Operation]:
    """Assign logical times from ``start`` on, so that the operations overlap. If there are several, all are contended.

    The exception is a run of consecutive operations of one client other than ``SHARED_CLIENT``: each of them precedes
    the next. Raises ``ValueError`` if there are two such runs. Intervals cannot express that: putting each run in order
    would also put an operation of one run before an operation of the other.
    """
    if len(operations) <= 1:
        return in_sequence(operations, start)
    run = _sequential_run(operations)
    last_time = start + max(len(run) - 1, 0)
    timed = []
    for index, operation in enumerate(operations):
        if index in run:
            own_start = own_end = start + run.index(index)
        else:
            own_start = start
            own_end = last_time
        timed.append(operation.timed(own_start, own_end, contended=True))
    return timed


def _sequential_run(operations: Sequence[Operation]) -> range:
    """Return the indices of the operations that one client made one after another, if there are any."""
    followers = [
        index
        for index in range(1, len(operations))
        if operations[index].client != SHARED_CLIENT and operations[index].client == operations[index - 1].client
    ]
    if not followers:
        return range(0)
    run = range(followers[0] - 1, followers[-1] + 1)
    if len(run) != len(followers) + 1:
        raise ValueError("only one client can make consecutive calls among overlapping operations")
    return run


def next_time(history: Sequence[Operation]) -> float:
    """Return the first logical time after a history that was built with ``in_sequence`` and ``overlapping``."""
    # With both functions, no operation ends later than the last one, so there is no need to look at the others.
    return history[-1].end + 1 if history else 0
