"""How the processes of a worker communicate with the deployment that started them.

They share a directory. A worker process sends a ``FailpointReport`` to the datagram socket there, and blocks until it
receives a ``FailpointResponse``. Settings that workers read at every step are in shared memory: the ``Board``.
"""

import ctypes
import enum
import json
import mmap
import os
from collections.abc import Callable
from typing import NamedTuple, Self

DEPLOYMENT_VARIABLE = "FENCEPOST_DEPLOYMENT"
"""The environment variable in which a worker process inherits the directory of its deployment."""
PROCESS_INDEX_VARIABLE = "FENCEPOST_PROCESS_INDEX"
"""The environment variable that tells the processes of one worker from those of another."""
DEPLOYMENT_SOCKET = "failpoints"
MAX_DATAGRAM_BYTES = 10_000  # far more than any message: the names of failpoints are short
JOB_NAMES = tuple("abcdefghijklmnopqrst")
"""The jobs that a worker can be given. Most checks use only the first two."""
HELD_CLOCK_SLOWDOWN = 1000  # a clock that is held still creeps, since code may expect two readings to differ


class WorkerFailpointKind(enum.StrEnum):
    """What a worker has just done when it reaches a failpoint."""

    STATEMENT = enum.auto()  # received the result of a statement
    JOB_START = enum.auto()  # entered ``did``: the effect of the job has not happened yet
    JOB_DONE = enum.auto()  # caused the effect of the job
    JOB_FAILED = enum.auto()  # raised in place of that; this is a step of a history, but never a failpoint


class JobStyle(enum.StrEnum):
    """What a job does to its thread while it runs."""

    BLOCKS_THREAD = enum.auto()
    BLOCKS_LOOP = enum.auto()  # it is a plain function in the thread of an event loop
    AWAITS = enum.auto()
    AWAITS_IN_OTHER_LOOP = enum.auto()  # such as that of uvloop or Trio


class FailpointReport(NamedTuple):
    """A thread of a worker has reached a failpoint, and waits for a ``FailpointResponse``."""

    kind: WorkerFailpointKind
    label: str  # the name of the failpoint without its number, such as "COMMIT" or "did a"
    job: str | None  # None for a statement
    sent_at: float | None  # when the statement was sent, by ``time.monotonic``; None for a job
    pid: int
    thread_id: int  # the kernel's id, which equals ``pid`` in the main thread
    time_limit_signal: int | None  # the signal that would end the current job, if the process handles one
    caller_thread_id: int | None = None  # the thread that has sent the statement, if ``thread_id`` is the proxy's
    is_implicit: bool = False  # whether the driver has sent the statement on its own
    job_style: JobStyle | None = None  # only at the start of a job
    stack_id: int = 0  # the same for all statements that the same lines of code have sent

    def encode(self) -> bytes:
        return json.dumps(self._asdict()).encode()

    @classmethod
    def decode(cls, datagram: bytes) -> Self:
        fields = json.loads(datagram)
        fields["kind"] = WorkerFailpointKind(fields["kind"])
        fields["job_style"] = fields["job_style"] and JobStyle(fields["job_style"])
        return cls(**fields)


class FailpointResponse(enum.Enum):
    """How a worker continues from a failpoint. The value is the datagram."""

    RESUME = b"resume"
    LOSE_RESULT = b"lose result"
    FAIL = b"fail"  # raise an exception in place of the job's effect
    TAKE_LONG = b"take long"  # stay in the job until the next response


class Board(ctypes.Structure):
    """Settings that the deployment writes and all of its workers read."""

    _fields_ = (  # type: ignore[mutable-override]  # ctypes reads it only once
        ("clock_offset_ns", ctypes.c_int64),
        ("clock_limit_ns", ctypes.c_int64),
        ("reports_statements", ctypes.c_bool),
    )
    clock_offset_ns: int  # how far the workers' time of day is ahead of the real one
    clock_limit_ns: int  # the origin of a creeping clock that their time of day does not pass; 0 if there is none
    reports_statements: bool  # if not, only ``did`` is reported, and workers run at full speed

    @classmethod
    def open(cls, directory: str | os.PathLike[str]) -> Self:
        """Map the board of the deployment in this directory."""
        return cls.from_buffer(map_shared_file(os.path.join(directory, "board"), ctypes.sizeof(cls)))

    def time_of_day_ns(self, real_time_ns: Callable[[], int]) -> int:
        """Return the time of day of the workers."""
        # To lift the limit, the deployment lowers the offset first. In this order, no reader sees the time go backward.
        limit_ns = self.clock_limit_ns
        offset_ns = self.clock_offset_ns
        real_ns = real_time_ns()
        if not limit_ns:
            return real_ns + offset_ns
        return min(real_ns + offset_ns, limit_ns + real_ns // HELD_CLOCK_SLOWDOWN)


def start_label(job: str) -> str:
    """Return the label of the failpoint before the effect of a job."""
    return f"the start of job {job}"


def map_shared_file(path: str, size: int) -> mmap.mmap:
    """Map a file that several processes share. The first process creates it, filled with zeros."""
    with open(path, "a+b") as file:
        file.truncate(size)
        return mmap.mmap(file.fileno(), size)
