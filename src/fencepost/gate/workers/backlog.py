"""The check in which jobs wait for longer than a lease before any worker starts, as they do in a long queue."""

from pathlib import Path

from fencepost.base.errors import Unsupported
from fencepost.gate.workers import gaps, messages
from fencepost.gate.workers.baseline import WorkerBaseline
from fencepost.gate.workers.events import TOGETHER
from fencepost.gate.workers.evidence import WorkerEvidence
from fencepost.gate.workers.findings import JobDuplicated, JobLost
from fencepost.gate.workers.gaps import Unchecked
from fencepost.gate.workers.retries import wait_for_recovery
from fencepost.gate.workers.run import FEW_JOBS, RECOVERY_S, new_directory, start_run
from fencepost.gate.workers.target import WorkerTarget


def check_backlog(target: WorkerTarget, baseline: WorkerBaseline, directory: Path) -> WorkerEvidence | None:
    """Start a second worker while the first is in a job that has waited. That job must not look abandoned.

    ``directory`` is an unused scratch directory. Raise ``Unsupported`` if there can be no verdict.
    """
    evidence = _run(target, baseline, directory, backlog_s=target.config.lease_s)
    if evidence is None or not isinstance(evidence.problem, JobDuplicated):
        return evidence
    # If the job is duplicated without waiting as well, the backlog is not the cause. That is for ``slow`` to report.
    control = _run(target, baseline, new_directory(directory), backlog_s=0)
    return None if control and isinstance(control.problem, JobDuplicated) else evidence


def _run(target: WorkerTarget, baseline: WorkerBaseline, directory: Path, backlog_s: float) -> WorkerEvidence | None:
    job = baseline.first_job
    with start_run(target, directory, FEW_JOBS, target.config.guarantees[TOGETHER], baseline.traits) as run:
        if not run.clock.moves_storage:
            raise Unchecked(gaps.CLOCK_CANNOT_BE_SET)
        deployment = run.deployment
        run.age_jobs(backlog_s)
        worker = deployment.start_paused(baseline.first_start, run.traits.usual_s + RECOVERY_S, job_s=0)
        if worker is not None:
            run.clock.hold(after_s=target.config.lease_s / 2)  # the job must not outlast its lease
            deployment.prolong_job(worker)
            deployment.start_worker()
            has_restarted = deployment.wait(min(run.traits.settle_s, RECOVERY_S), lambda: deployment.starts[job] > 1)
            deployment.resume(worker.failpoint)
            run.clock.release(after_s=run.traits.quiet_s)
            attempts = 2 if has_restarted else 1
            deployment.wait(run.traits.settle_s, lambda: deployment.completions[job] >= attempts)
            deployment.settle()
        if duplicate := run.repeated_job():
            return run.evidence(duplicate, fault=None)
        if lost_job := wait_for_recovery(run):
            return run.evidence(JobLost(lost_job), fault=None)
        if backlog_s and not run.have_workers_competed():  # the run without a backlog only explains a duplicate
            raise Unsupported(messages.NO_OVERLAP)
        return None
