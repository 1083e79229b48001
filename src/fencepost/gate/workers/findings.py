"""What a check of a whole worker can find. ``diagnosis`` has the wording."""

from dataclasses import dataclass
from typing import ClassVar

from fencepost.findings.kinds import Kind
from fencepost.gate.workers.pending import StoredWord
from fencepost.gate.workers.results import Change


@dataclass(frozen=True)
class JobLost:
    """A job does not complete, even after two leases."""

    kind: ClassVar = Kind.JOB_LOST
    job: str


@dataclass(frozen=True)
class JobDuplicated:
    """A job completes more often than guaranteed."""

    kind: ClassVar = Kind.JOB_DUPLICATED
    job: str
    times: int


@dataclass(frozen=True)
class JobNotReleased:
    """A worker that was asked to stop neither finishes its job nor releases it."""

    kind: ClassVar = Kind.JOB_DELAYED
    job: str


@dataclass(frozen=True)
class JobForgotten:
    """A running worker holds a job that it will never run."""

    kind: ClassVar = Kind.JOB_DELAYED
    job: str


@dataclass(frozen=True)
class JobOverlooked:
    """A job is stored, but no worker notices it until another job arrives or another worker starts."""

    kind: ClassVar = Kind.JOB_DELAYED
    job: str


@dataclass(frozen=True)
class JobBlocked:
    """A job does not run while another one keeps failing. This is only a warning: the queue may keep their order."""

    kind: ClassVar = Kind.JOB_DELAYED
    job: str


@dataclass(frozen=True)
class EarlyRetry:
    """A worker acts on an old read, and so starts a job that is waiting for its retry."""

    kind: ClassVar = Kind.EARLY_RETRY
    job: str
    after_s: float


@dataclass(frozen=True)
class ResultOverwritten:
    """A worker whose lease has expired changes the stored result of a job that its successor has completed."""

    kind: ClassVar = Kind.STALE_WRITE
    job: str
    change: Change | None
    is_harmful: bool
    """If not, this is only a warning, as when the stale worker marks the job as running, and then succeeds too."""


@dataclass(frozen=True)
class ResultDropped(ResultOverwritten):
    """A worker whose lease has expired ends the job that its successor holds, whose success then changes nothing."""

    failpoint: str
    """The name of the failpoint after the stale write; empty if the worker was not paused again."""


@dataclass(frozen=True)
class SlowShutdown:
    """A worker that was asked to stop is still running after the grace period."""

    kind: ClassVar = Kind.SLOW_SHUTDOWN
    grace_s: int


@dataclass(frozen=True)
class WorkerCrashed:
    """A worker exits with an error when it runs concurrently with others."""

    kind: ClassVar = Kind.PROCESS_EXIT
    worker: int
    """As in ``Record.worker``."""
    status: int
    error: str
    """The last error in its output, or else the last line."""


@dataclass(frozen=True)
class WorkerStalled:
    """After a broken connection or the death of a child process, a worker neither runs a new job nor exits."""

    kind: ClassVar = Kind.WORKER_STALLED
    new_job: str


@dataclass(frozen=True)
class Leftover:
    """All jobs have completed, but the storage looks as if one had not. This is only a warning."""

    kind: ClassVar = Kind.LEFTOVER_DATA
    pending: StoredWord


JobDelayed = JobNotReleased | JobForgotten | JobOverlooked | JobBlocked
JobProblem = JobLost | JobDuplicated | JobDelayed | EarlyRetry | ResultOverwritten
WorkerProblem = JobProblem | SlowShutdown | WorkerCrashed | WorkerStalled | Leftover
