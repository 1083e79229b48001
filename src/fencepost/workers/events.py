"""The events that can happen to a worker, and the failpoints to which each applies."""

from enum import StrEnum, auto

from fencepost.program.worker_protocol import FailpointReport, WorkerFailpointKind

TOGETHER = "together"
"""The technique that runs several workers at once. It is the only one without an event."""


class Event(StrEnum):
    """What happens to a worker at a failpoint. The value is the name of the technique."""

    KILLED = auto()
    STOPPED = auto()
    LIMITED = auto()
    HELD_UP = auto()
    UNANSWERED = auto()

    def applies_to(self, report: FailpointReport, *, has_server: bool) -> bool:
        """Return whether this event can happen at the failpoint that a worker has reported."""
        if self is Event.LIMITED:
            # A job that is out of time before it has done anything may rightly be given up.
            return report.time_limit_signal is not None and report.kind is not WorkerFailpointKind.JOB_START
        if self is Event.UNANSWERED:
            return has_server and report.kind is WorkerFailpointKind.STATEMENT
        return True
