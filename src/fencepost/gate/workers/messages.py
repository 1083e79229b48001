"""The wording of the checks of whole workers, apart from their diagnostics and their ``gaps``."""

import signal
from collections.abc import Collection
from pathlib import Path

from fencepost.base.text import counted
from fencepost.findings.kinds import Kind
from fencepost.gate.violations.violation import Clause, Force
from fencepost.gate.workers.events import RAISED, TOGETHER, WorkerEvent

MAX_FILES = 3

SUMMARIES: dict[str, str] = {
    WorkerEvent.KILLED: (
        "A worker is killed, and the next one starts when the lease has expired; or only the process of a job dies."
    ),
    WorkerEvent.STOPPED: (
        "A worker is asked to stop, and the next one starts immediately. Jobs must be finished or released."
    ),
    WorkerEvent.LIMITED: "A job exceeds its time limit, and the worker receives the signal that enforces the limit.",
    WorkerEvent.HELD_UP: "A worker is paused for longer than its lease while the next one runs, and then resumes.",
    WorkerEvent.UNANSWERED: "The server executes a statement, but the connection breaks before the response arrives.",
    WorkerEvent.SLOW: "A job takes longer than its lease, while its own worker and a second one keep running.",
    WorkerEvent.ENQUEUED: "Jobs arrive while workers are idle, busy or about to wait, and while a producer is paused.",
    RAISED: "A job raises an exception, at its first attempt or at every one.",
    TOGETHER: "Several workers run concurrently, without any fault, also on jobs that have waited for long.",
}
ADVICE = {
    Kind.LEFTOVER_DATA: Clause(
        "left",
        Force.ADVICE,
        "When all jobs have completed, none is stored as unfinished.",
        "Such entries accumulate, and look like stuck jobs.",
    ),
    Kind.JOB_LOST: Clause(
        "heard",
        Force.ADVICE,
        "A job runs whenever it is enqueued, unless its worker or its connection fails.",
        "At-most-once delivery permits a loss, but each restart of the workers then loses jobs.",
    ),
    Kind.JOB_DUPLICATED: Clause(
        "once",
        Force.ADVICE,
        "A job runs once, unless its worker or its connection fails.",
        "At-least-once delivery permits more, but each repetition wastes work and repeats the job's effect.",
    ),
    Kind.JOB_DELAYED: Clause(
        "unblocked",
        Force.ADVICE,
        "A job that keeps failing does not hold up the others.",
        "One bad job would stop the whole queue. That is right only if the jobs must run in order.",
    ),
    Kind.STALE_WRITE: Clause(
        "fenced",
        Force.ADVICE,
        "A worker whose lease has expired does not change the result of its successor.",
        "The job succeeds in the end, but a client may read another state after it has read the result.",
    ),
}
"""The clause that a warning of each kind violates."""

# Why a check is skipped
FILES_NOT_SEEN = "the worker keeps files whose writes are not intercepted"
FAILPOINT_NOT_REACHED = "the worker did not reach this failpoint in this run"
EVENT_DOES_NOT_APPLY = "this technique does not apply to this failpoint"
EVENT_LOOP_NOT_SUPPORTED = "a job can be kept running only in the default event loop of asyncio"
STARTED_TOO_LATE = (
    "the workers never competed for jobs, because all but one started too late; lower -n, or raise LEASE_S"
)
ONLY_ONE_WORKER = "only one worker runs at a time: the others exit, or wait without polling"
NO_OVERLAP = "the workers never competed for jobs: all but one started too late, exited, or were blocked"
DELAY_NOT_REACHED = "the workers could not be kept waiting for a delayed job for more than a lease; shorten the lease"
PRODUCER_DID_NOT_REACH = "put() did not reach this failpoint in this run"
NEVER_IDLE = "the worker exits when it finds no job"
PRODUCER_IS_LOCKED_OUT = "put() fails until the worker continues, as when that holds a lock"


def lease_not_reached(held_s: float, lease_s: float) -> str:
    return f"a job ran for {int(held_s):,} s without a duplicate, but the lease is {lease_s:,g} s"


def busy_machine(job: str) -> str:
    return f"the slow job {job!r} ran twice, but the machine was so busy that a heartbeat may have been late"


def no_takeover(check_file: Path) -> str:
    return (
        f"{check_file.name}: no other worker took over the job of a paused one within three leases,"
        " so no stale worker met a successor; if one should, set LEASE_S to the real lease"
    )


def no_result(check_file: Path) -> str:
    return (
        f"{check_file.name}: no stored result tells a job that has succeeded from one that has failed,"
        " so a stale worker cannot be seen to replace one"
    )


def no_dead_letter(check_file: Path) -> str:
    return (
        f"{check_file.name}: no lasting record of a job that is given up was found,"
        " so a job that vanishes at its last attempt does not count as lost"
    )


def exits_between_attempts(check_file: Path, failures: int) -> str:
    return (
        f"{check_file.name}: the worker exits after {counted(failures, 'failed attempt')},"
        " so no fault was injected into the later attempts"
    )


def unread_files(check_file: Path, names: Collection[str]) -> str:
    shown = ", ".join(sorted(names)[:MAX_FILES]) + (", ..." if len(names) > MAX_FILES else "")
    return (
        f"{check_file.name}: the worker keeps files whose content Fencepost does not read ({shown}),"
        " and no fault came between the writes to them"
    )


def producer_failed(check_file: Path, error: str | None) -> str:
    """Say that the jobs could not be enqueued. ``error`` is None if the producer is still running."""
    outcome = "did not return" if error is None else f"failed: {error}"
    return f"{check_file.name}: cannot enqueue the jobs: make() or put() {outcome}"


def baseline_duplicates_job(check_file: Path, job: str, times: int) -> str:
    """Say that a job completes more than once without any fault."""
    return (
        f"{check_file.name}: job {job!r} completed {times} times in a fault-free run;"
        " check that the job calls did(job) only once, and that the worker acknowledges it"
    )


def baseline_misses_job(check_file: Path, job: str, exit_status: int | None, last_output: str) -> str:
    """Say that a job does not complete without any fault. ``exit_status`` is None if the worker is still running."""
    detail = "check that the job calls did(job), and shorten it if it takes long"
    if exit_status is not None:
        detail = f"the worker {describe_exit(exit_status)}"
    output = f" (last output: {last_output})" if last_output else ""
    return f"{check_file.name}: job {job!r} did not complete in a fault-free run; {detail}{output}"


def describe_exit(status: int) -> str:
    """Return the predicate for an exit status of ``subprocess``."""
    if status >= 0:
        return f"exits with status {status}"
    names = {number.value: number.name for number in signal.Signals}
    return f"is terminated by {names.get(-status, f'signal {-status}')}"
