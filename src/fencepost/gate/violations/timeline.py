"""The record of what happened in a trial, from which a reproducer is written.

A timeline is a list of steps. All of them are immutable and can be pickled, so they can cross process boundaries.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from enum import Enum
from typing import Any, Self

from fencepost.findings.traces import CallTrace
from fencepost.gate.violations.faults import Fault
from fencepost.model.base import Call, Raised, Ticket
from fencepost.model.history import Operation
from fencepost.program.power_loss import SavedFile

ERROR_PREFIX = "raises"
"""The word that ``format_result`` puts in front of an error."""


@dataclass(frozen=True)
class FaultEvent:
    """An operation of the first client, with the fault that was injected into it."""

    fault: Fault
    operation: Operation
    rivals: tuple[Operation, ...] = ()
    """The operations that ran in the middle of ``operation``."""

    @property
    def operations(self) -> tuple[Operation, ...]:
        """The rivals, followed by the operation that suffered the fault."""
        return (*self.rivals, self.operation)


@dataclass(frozen=True)
class Remark:
    """An explanation for the reader, which becomes a comment."""

    text: str


@dataclass(frozen=True)
class ProbesBegin:
    """Marks the start of the model's probes: the calls that read the final state, on a new handle."""

    @property
    def text(self) -> str:
        return "read the final state"


@dataclass(frozen=True, kw_only=True)
class PowerRestored:
    """The power has failed during or after the calls so far. The later steps run in a new process, on these files."""

    text: str
    files: tuple[SavedFile, ...]
    opening: CallTrace | None = field(compare=False)
    """The trace of the first ``open``, whose settings may be the cause."""
    epilogue: tuple[Operation, ...]
    """The closing and opening of handles between the last call and the power loss."""
    tickets: Mapping[Ticket, object] = field(default_factory=dict, compare=False)
    """The objects that the calls had returned."""


class ClockChange(Enum):
    """What happens to the clock between two calls. Each value can follow the word "after"."""

    DST_BEGINS = "daylight saving time begins"
    DST_ENDS = "daylight saving time ends"
    SET_BACK = "the clock is set back"


@dataclass(frozen=True)
class ClockChanged:
    """Marks the point at which the clock changes."""

    change: ClockChange

    @property
    def text(self) -> str:
        return self.change.value


@dataclass(frozen=True)
class ClockSet:
    """The local time at which the next call is made."""

    time: datetime
    zone: str = ""
    """The name of a zone that is the local one from now on."""
    stamps_files: bool = False
    """Whether the timestamps of files must follow the clock."""

    @property
    def text(self) -> str:
        return self.time.isoformat(sep=" ", timespec="microseconds")


class Leak(Enum):
    """Something that is still running after all handles have been closed. It can only be the last step.

    If several things have leaked, the first one in this order is reported.
    """

    SESSION = "a server session is still open"
    TASK = "a task is still running"
    THREAD = "a thread is still running"

    @property
    def text(self) -> str:
        return self.value


@dataclass(frozen=True)
class Cancellation:
    """When to cancel the task that makes a call."""

    moments: tuple[int, ...]
    """1 is the start of the call's first wait, 2 is its end, and so on; see ``fencepost.program.tasks``."""
    patience_s: float = 0.0
    """How long the cancelled task gets to clean up."""


class CancelledCall(Call):
    """A call whose task is cancelled, in addition to any fault that a technique injects.

    It compares and hashes equal to the plain call, so models and caches treat the two alike.
    """

    cancellation: Cancellation

    def __new__(cls, call: Call, cancellation: Cancellation) -> Self:
        """Copy the fields of ``call``. The cancellation is an attribute, not a field, so it is not compared."""
        self = super().__new__(cls, *call)
        self.cancellation = cancellation
        return self

    @property
    def plain(self) -> Call:
        """The same call without the cancellation."""
        return Call(*self)

    # The inherited ways to copy a named tuple know only its fields, and would lose the cancellation.

    def _replace(self, /, **changes: Any) -> Self:
        return type(self)(self.plain._replace(**changes), self.cancellation)

    def __reduce__(self) -> tuple[type[Self], tuple[Call, Cancellation]]:
        return type(self), (self.plain, self.cancellation)


@dataclass(frozen=True)
class PendingCancellation:
    """A ``CancelledCall`` that has not returned. It occurs only in the timeline of a trial that hangs or exits."""

    call: CancelledCall
    trace: CallTrace | None = field(default=None, compare=False)


Annotation = Remark | ProbesBegin | PowerRestored | ClockChanged | ClockSet | Leak
"""A step that makes no call. Each has a ``text``."""

TimelineStep = Operation | FaultEvent | PendingCancellation | Annotation


def operations_in(steps: Iterable[TimelineStep]) -> list[Operation]:
    """Return all operations in these steps, including those within fault events."""
    operations: list[Operation] = []
    for step in steps:
        if isinstance(step, FaultEvent):
            operations += step.operations
        elif isinstance(step, Operation):
            operations.append(step)
    return operations


def format_result(result: object) -> str:
    """Return the result of an operation as the comment after a call shows it."""
    if not isinstance(result, Raised):
        return repr(result)
    if result.message:
        return f"{ERROR_PREFIX} {result.error}: {result.message}"
    return f"{ERROR_PREFIX} {result.error}"
