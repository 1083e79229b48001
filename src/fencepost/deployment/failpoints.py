"""Reports failpoints from inside a worker process, including those of the public function ``did``."""

import os
import signal
import socket
import threading
import zlib
from collections.abc import Callable
from typing import NamedTuple, NoReturn

from fencepost.base.call_sites import CallStack, call_stack
from fencepost.deployment.protocol import (
    DEPLOYMENT_SOCKET,
    DEPLOYMENT_VARIABLE,
    JOB_NAMES,
    MAX_DATAGRAM_BYTES,
    FailpointReport,
    FailpointResponse,
    JobStyle,
    WorkerFailpointKind,
    start_label,
)
from fencepost.deployment.slow_job import job_style, run_other_tasks


class StatementCaller(NamedTuple):
    """The origin of a statement that is reported by a thread of the proxy, and not by the thread that has sent it."""

    thread_id: int
    stack: CallStack
    is_implicit: bool  # whether the driver has sent it on its own, as psycopg does with BEGIN


class WorkerProcessState:
    """What ``did`` knows about this process. User code passes no context to ``did``, so the one instance is global."""

    def __init__(self) -> None:
        self.runs_jobs = False
        self.on_step: Callable[[WorkerFailpointKind, str, StatementCaller | None], None] = lambda *_: None
        """Called with each statement or job, whether or not its failpoint is reported."""


THIS_WORKER_PROCESS = WorkerProcessState()


def report_jobs(given: object, *, is_awaited: bool) -> None:
    """Report the effect of each job that ``given`` names. ``is_awaited`` says whether the real effect would be."""
    for job in jobs_in(given):
        style = job_style(is_awaited=is_awaited)
        THIS_WORKER_PROCESS.runs_jobs = True
        THIS_WORKER_PROCESS.on_step(WorkerFailpointKind.JOB_START, job, None)
        response = report_failpoint(WorkerFailpointKind.JOB_START, start_label(job), job=job, style=style)
        if response is FailpointResponse.FAIL:
            THIS_WORKER_PROCESS.on_step(WorkerFailpointKind.JOB_FAILED, job, None)
            raise ConnectionError("Fencepost makes this attempt fail")
        THIS_WORKER_PROCESS.on_step(WorkerFailpointKind.JOB_DONE, job, None)
        report_failpoint(WorkerFailpointKind.JOB_DONE, f"did {job}", job=job)


def jobs_in(value: object) -> list[str]:
    """Return the jobs that a value names. A collection may name several, a record only one."""
    if isinstance(value, list | tuple | set | frozenset):
        return sorted({job for item in value for job in jobs_in(item)})
    if isinstance(value, dict):
        return jobs_in_record(value)
    # A job is often wrapped in bytes or in an object of the library, whose repr shows it in quotes.
    text = repr(value)
    jobs = [job for job in JOB_NAMES if repr(job) in text]
    if len(jobs) > 1 and hasattr(value, "__dict__"):
        return jobs_in_record(vars(value))
    return jobs


def jobs_in_record(record: dict[str, object]) -> list[str]:
    """Return the jobs in the field that holds them. Prefer a field named "job": a queue may be called "b", too."""
    jobs_by_field = {}
    for field, value in record.items():
        jobs = jobs_in(value)
        if jobs:
            jobs_by_field[str(field)] = jobs
    if not jobs_by_field:
        return [job for job in JOB_NAMES if job in record]

    candidates = [jobs for field, jobs in jobs_by_field.items() if "job" in field.lower()]
    if not candidates:
        candidates = list(jobs_by_field.values())
    if any(jobs != candidates[0] for jobs in candidates):
        abort_worker(f"cannot tell which job {record!r} names: call did(job) with the job alone")
    return candidates[0]


def report_failpoint(
    kind: WorkerFailpointKind,
    label: str,
    *,
    job: str | None = None,
    sent_at: float | None = None,
    caller: StatementCaller | None = None,
    style: JobStyle | None = None,
) -> FailpointResponse:
    """Report that this thread has reached a failpoint, and wait until the deployment, if any, resumes it."""
    directory = os.environ.get(DEPLOYMENT_VARIABLE)
    if directory is None:
        return FailpointResponse.RESUME
    report = FailpointReport(kind, label, job, sent_at, os.getpid(), threading.get_native_id(), time_limit_signal())
    stack = caller.stack if caller else call_stack()
    report = report._replace(job_style=style, stack_id=zlib.crc32(ascii(stack).encode()))
    if caller:
        report = report._replace(caller_thread_id=caller.thread_id, is_implicit=caller.is_implicit)
    # Each report has its own socket, so threads and forks never receive each other's messages. It is not connected:
    # the time warp then counts the waiting thread as busy, and skips no time while a worker is paused.
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as connection:
        connection.bind("")  # Linux picks an abstract address, to which the deployment responds
        connection.sendto(report.encode(), os.path.join(directory, DEPLOYMENT_SOCKET))
        response = FailpointResponse(connection.recv(MAX_DATAGRAM_BYTES))
        if response is not FailpointResponse.TAKE_LONG:
            return response
        connection.connect(os.path.join(directory, DEPLOYMENT_SOCKET))  # now time may be skipped
        if style is JobStyle.AWAITS:
            run_other_tasks(connection)
        return FailpointResponse(connection.recv(MAX_DATAGRAM_BYTES))


def time_limit_signal() -> int | None:
    """Return the signal that enforces the time limit of a job in this process, if there is a handler for one."""
    seconds_until_alarm, _interval = signal.getitimer(signal.ITIMER_REAL)
    if seconds_until_alarm > 0 and callable(signal.getsignal(signal.SIGALRM)):
        return signal.SIGALRM
    # SIGUSR1 is Celery's soft time limit. In a process that runs no jobs, a handler for it has another purpose.
    if THIS_WORKER_PROCESS.runs_jobs and callable(signal.getsignal(signal.SIGUSR1)):
        return signal.SIGUSR1
    return None


def abort_worker(reason: str) -> NoReturn:
    """Write the reason to the worker's log and exit, in a way that the worker cannot catch."""
    print(reason, flush=True)
    os._exit(1)
