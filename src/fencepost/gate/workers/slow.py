"""The technique ``slow``: a job outlasts its lease, while its own worker and a second one keep running.

The job stays within ``did`` until another worker starts it, or the lease has passed. Other threads and processes run
meanwhile. Other tasks do so only if the job or its effect is a coroutine: a plain function blocks the event loop, and
with it any heartbeat, as it would in production.
"""

from pathlib import Path
from typing import NamedTuple

from fencepost.deployment.controller import PausedWorker
from fencepost.deployment.protocol import JobStyle
from fencepost.gate.workers import gaps, messages
from fencepost.gate.workers.baseline import WorkerBaseline
from fencepost.gate.workers.events import WorkerEvent
from fencepost.gate.workers.evidence import WorkerEvidence, WorkerFault
from fencepost.gate.workers.findings import JobDuplicated
from fencepost.gate.workers.gaps import Unchecked
from fencepost.gate.workers.run import FEW_JOBS, WorkerRun, new_directory, start_run
from fencepost.gate.workers.target import WorkerTarget

BUDGET_S = 15  # the real time in which to get as close to the lease as possible, at an effort of 1
PROMISED_EFFORT = 3  # the least effort if the file forbids a duplicate, since falling short is then a gap
ATTEMPTS = 3
STALL_WINDOW_S = 1  # a stall of the machine this shortly before a second start may have caused it


class SlowOutcome(NamedTuple):
    evidence: WorkerEvidence | None
    held_s: float
    """How long the job was kept running, by the clocks of the workers."""


class _MachineStalled(Exception):
    """The job has started again, but perhaps only because a heartbeat got no CPU."""


def check_slow(
    target: WorkerTarget, baseline: WorkerBaseline, directory: Path, part: str, effort: float
) -> SlowOutcome:
    """Keep the job that starts at the failpoint ``part`` running, and see whether it also completes elsewhere.

    ``directory`` is an unused scratch directory. Raise ``Unsupported`` if there can be no verdict.
    """
    guarantee = target.config.guarantees[WorkerEvent.SLOW]
    budget_s = BUDGET_S * max(1, effort, PROMISED_EFFORT if guarantee.forbids_duplicates else 1)
    has_stalled = False
    for _ in range(ATTEMPTS):
        try:
            outcome = _attempt(target, baseline, new_directory(directory), part, budget_s)
        except _MachineStalled:
            has_stalled = True
            continue
        if has_stalled and outcome.evidence is None and guarantee.forbids_duplicates:
            gaps.duplicated_once(messages.busy_machine(baseline.first_job)).post(target.path)
        return outcome
    raise gaps.slow_job_not_checked(target.config, messages.busy_machine(baseline.first_job), "lower -n")


def _attempt(
    target: WorkerTarget, baseline: WorkerBaseline, directory: Path, part: str, budget_s: float
) -> SlowOutcome:
    with start_run(target, directory, FEW_JOBS, target.config.guarantees[WorkerEvent.SLOW], baseline.traits) as run:
        worker = run.start_paused(WorkerEvent.SLOW, part)
        if worker.failpoint.report.job_style is JobStyle.AWAITS_IN_OTHER_LOOP:
            raise gaps.slow_job_not_checked(target.config, messages.EVENT_LOOP_NOT_SUPPORTED, "use that loop here")
        return _prolong_job(run, worker, budget_s)


def _prolong_job(run: WorkerRun, worker: PausedWorker, budget_s: float) -> SlowOutcome:
    deployment = run.deployment
    job = worker.failpoint.report.job or ""
    deployment.prolong_job(worker)
    started = run.clock.warp.monotonic()
    has_restarted = _outlast_lease(run, job, budget_s)
    now = run.clock.warp.monotonic()
    if not has_restarted:
        if not run.clock.moves_storage:
            raise Unchecked(gaps.CLOCK_CANNOT_BE_SET)
        lease_s = run.target.config.lease_s
        if now - started < lease_s:
            cause = messages.lease_not_reached(now - started, lease_s)
            remedy = "set LEASE_S to the real lease, shorten that, or raise --effort"
            raise gaps.slow_job_not_checked(run.target.config, cause, remedy)
        return SlowOutcome(None, now - started)

    deployment.resume(worker.failpoint)
    # If a time limit has ended the first attempt, the second one is an ordinary retry.
    is_duplicated = deployment.wait(run.traits.recovery_s, lambda: deployment.completions[job] > 1)
    if not is_duplicated:
        return SlowOutcome(None, now - started)
    if run.clock.warp.has_stalled_since(now - STALL_WINDOW_S):
        raise _MachineStalled
    fault = WorkerFault(WorkerEvent.SLOW, worker.failpoint, duration_s=now - started)
    return SlowOutcome(run.evidence(JobDuplicated(job, deployment.completions[job]), fault), now - started)


def _outlast_lease(run: WorkerRun, job: str, budget_s: float) -> bool:
    """Let time pass until the job starts again, the lease is over, or the budget is spent. Return if it has started."""
    deployment = run.deployment

    def has_restarted() -> bool:
        return deployment.starts[job] > 1

    with run.clock.fast_forwarding():
        second = deployment.start_worker()
        if deployment.wait(run.traits.settle_s, has_restarted):
            return True
        # Any wait of the first worker may be that of its heartbeat. The second one only needs a turn after each step.
        with run.clock.letting_oversleep(second):
            if run.wait_for_long(has_restarted, run.target.config.lease_s, budget_s):
                return True
        if deployment.wait(run.traits.recovery_s, has_restarted):
            return True
        deployment.start_worker()  # some libraries look for expired leases only at startup
        return deployment.wait(run.traits.settle_s, has_restarted)
