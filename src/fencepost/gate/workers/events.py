"""The faults that can be injected into a worker, and the failpoints to which each applies.

There is a failpoint after each statement: ``COMMIT #2`` follows the second ``COMMIT`` in any thread or process of the
worker. In SQLite, a statement with rows has another one after those are fetched, named ``the answer to ...``. Each job
has two, ``the start of job a`` and ``did a``. By default, each fault strikes after every write, and some faults also
after certain reads. A ``BEGIN`` or ``ROLLBACK`` that a driver sends by itself is checked only if the user names it.
"""

from enum import Enum, StrEnum, auto

from fencepost.deployment.protocol import FailpointReport, WorkerFailpointKind

TOGETHER = "together"
"""The technique that runs several workers at once. It has no event."""
RAISED = "raised"
"""The technique in which a job raises an exception, and nothing else happens."""


class Pause(Enum):
    """When a worker that is held up resumes."""

    BRIEF = auto()  # as soon as the next worker has acted, and before any lease expires
    UNTIL_TAKEOVER = auto()  # after its lease, while its successor holds the job
    UNTIL_SETTLED = auto()  # after its lease, once its successor has finished


class Arrival(Enum):
    """When the jobs of ``enqueued`` arrive."""

    EARLY = auto()  # before the worker starts
    WHEN_IDLE = auto()  # once all workers have started, and wait for a job
    AT_FAILPOINT = auto()
    DURING_PUT = auto()  # the failpoint is that of a producer, and not of the worker


class WorkerEvent(StrEnum):
    """What happens to a worker at a failpoint. The value is the name of the technique."""

    KILLED = auto()  # all of its processes get SIGKILL, or only that of its job
    STOPPED = auto()  # it gets the signal that asks it to shut down
    LIMITED = auto()  # its job exceeds the time limit
    HELD_UP = auto()  # it is suspended for longer than its lease
    UNANSWERED = auto()  # its connection breaks before the response to a statement arrives
    SLOW = auto()  # its job takes longer than the lease
    ENQUEUED = auto()  # another job arrives, which is no fault

    def applies_to(self, report: FailpointReport, *, has_server: bool) -> bool:
        """Return whether this event can happen at the reported failpoint."""
        if self is WorkerEvent.LIMITED:
            # A correct worker may drop a job that times out before it has had any effect, so skip its start.
            return report.time_limit_signal is not None and report.kind is not WorkerFailpointKind.JOB_START
        if self is WorkerEvent.UNANSWERED:
            return has_server and report.kind is WorkerFailpointKind.STATEMENT
        if self is WorkerEvent.SLOW:
            return report.kind is WorkerFailpointKind.JOB_START
        return True
