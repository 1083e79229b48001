"""The wording of everything that the checks of whole workers report."""

import signal
import textwrap
from collections.abc import Mapping, Sequence
from typing import assert_never

from fencepost.program.deployment import ReachedFailpoint
from fencepost.violations import Clause, Force
from fencepost.workers.events import Event
from fencepost.workers.findings import (
    JobForgotten,
    JobLost,
    JobNotReleased,
    JobRepeated,
    Leftover,
    Problem,
    WorkerCrashed,
    WorkerIgnoresStop,
)

COMMAND_WIDTH = 40

SUMMARIES = {
    Event.KILLED: "A worker is killed, with all its processes; the next one begins when the lease is over.",
    Event.STOPPED: "A worker is told to stop, and the next one begins at once: a job must be finished, or given back.",
    Event.LIMITED: "The time limit of a job is over: the signal comes for which the worker has a handler.",
    Event.HELD_UP: "A worker stands still for longer than its lease, while the next one works; then it goes on.",
    Event.UNANSWERED: (
        "The server has done what a worker asked, but the connection breaks: the driver raises its own error."
    ),
}
NO_LEFTOVERS = Clause("left", Force.ADVICE, "When all jobs are done, none is stored as if it were not.", "It piles up.")
"""The clause that a ``Leftover`` breaks."""

# Why a check is skipped
DRIVER_NOT_SEEN = "no statement is seen, as with a driver in C"
FAILPOINT_NOT_REACHED = "the worker does not always come there"
EVENT_DOES_NOT_APPLY = "this technique does not apply to this place"
CLOCK_CANNOT_BE_SET = "a job may wait for its lease, and the clock of this server cannot be set"


def headline(problem: Problem) -> str:
    """Describe a problem in one line."""
    match problem:
        case JobLost(job):
            return f"job {job!r} is never done"
        case JobRepeated(job, times):
            return f"job {job!r} is done {times} times"
        case JobNotReleased(job):
            return f"job {job!r} is not given back: it waits until its lease is over"
        case JobForgotten(job):
            return f"job {job!r} waits as long as that worker lives"
        case WorkerIgnoresStop(grace_s):
            return f"the worker does not end within {grace_s} s: a deployment kills it"
        case WorkerCrashed(error):
            return f"beside others, a worker ends: {error}"
        case Leftover(pending):
            return f"something is left: {pending.word} in {pending.table}"
        case _:
            assert_never(problem)


def story(command: str | None, remarks: Sequence[str], times_done: Mapping[str, int]) -> list[str]:
    """Describe a run as pseudocode: the jobs that are put in, a line for each remark on a worker, and the outcome."""
    start_worker = textwrap.shorten(command or "worker()", COMMAND_WIDTH, placeholder=" ...")
    lines = ["; ".join(f"put({job!r})" for job in times_done)]
    lines.extend(f"{start_worker}  # {remark}" for remark in remarks)
    lines.append("# done: " + ", ".join(f"{job} {times} x" for job, times in times_done.items()))
    return lines


def first_worker(event: Event, failpoint: ReachedFailpoint, stop_signal: signal.Signals, *, ignores_stop: bool) -> str:
    """Say what happened to the first worker."""
    match event:
        case Event.KILLED:
            return f"killed after {failpoint.name}"
        case Event.STOPPED:
            ending = ", and is killed later" if ignores_stop else ""
            return f"gets {stop_signal.name} after {failpoint.name}{ending}"
        case Event.LIMITED:
            limit = signal.Signals(failpoint.report.time_limit_signal or 0)
            return f"gets {limit.name}, its time limit, after {failpoint.name}"
        case Event.HELD_UP:
            return f"stands still while the next one works, after {failpoint.name}"
        case Event.UNANSWERED:
            return f"does not get the answer to {failpoint.name}"
        case _:
            assert_never(event)


def successors(delays_s: Sequence[float], *, last_follows_kill: bool) -> list[str]:
    """Say when each worker after the first was started."""
    remarks = [f"the next one, {delay_s:g} s later" if delay_s else "the next one, at once" for delay_s in delays_s]
    if last_follows_kill:
        remarks[-1] += ", when the first one is killed"
    return remarks


def concurrent_workers(count: int) -> str:
    """Say that several workers were started together."""
    return f"{count} at the same time"


def producer_failed(module: str, error: str | None) -> str:
    """Say that the jobs could not be put in. ``error`` is None if the producer is still running."""
    outcome = "does not return" if error is None else f"raises {error}"
    return f"{module}: put(job) or make() {outcome}"


def baseline_failed(problem: Problem, exit_status: int | None, last_output: str) -> str:
    """Say that the worker fails without any fault. ``exit_status`` is None if it is still running."""
    hint = "does the job call did(job)?" if exit_status is None else f"it ends with status {exit_status}"
    output = f" (it has said: {last_output})" if last_output else ""
    return f"although nobody disturbs the worker, {headline(problem)}; {hint}{output}"
