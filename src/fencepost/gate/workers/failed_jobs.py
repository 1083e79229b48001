"""The checks in which a job raises once, alone or while another worker acts on an old read."""

import signal
from dataclasses import replace
from pathlib import Path

import psutil

from fencepost.gate.workers import gaps
from fencepost.gate.workers.baseline import WorkerBaseline
from fencepost.gate.workers.events import RAISED, Pause, WorkerEvent
from fencepost.gate.workers.evidence import WorkerEvidence
from fencepost.gate.workers.failing import Failing, Fate
from fencepost.gate.workers.findings import EarlyRetry, JobLost
from fencepost.gate.workers.gaps import Unchecked
from fencepost.gate.workers.retries import Retries, wait_for_recovery
from fencepost.gate.workers.run import FEW_JOBS, RECOVERY_S, WorkerRun, new_directory, start_run
from fencepost.gate.workers.target import WorkerTarget
from fencepost.gate.workers.verdict import check_event
from fencepost.program.worker_events import start_and_await_read

REPETITIONS = 2  # a back-off may be random, so one short wait proves nothing


def check_first_attempt(
    target: WorkerTarget, baseline: WorkerBaseline, retries: Retries, directory: Path
) -> WorkerEvidence | None:
    """Let the first attempt fail. If the queue retries at all, the job must then complete as ``PROMISE`` says."""
    is_owed = retries.attempts > 1 or target.config.promises_retry
    failing = replace(retries.failing(1), fate=Fate.RETRY if is_owed else Fate.NOTHING)
    with start_run(target, directory, FEW_JOBS, target.config.guarantees[RAISED], baseline.traits) as run:
        _run_until_failure(run, failing)
        run.deployment.settle()
        run.wait_for_retry()
        if run.guarantee.forbids_duplicates:  # the attempt that has failed may be delivered again, besides its retry
            run.deployment.start_successor(target.config.lease_s)
        lost_job = wait_for_recovery(run)
        problem = JobLost(lost_job) if lost_job else run.duplicated_job()
        return run.evidence(problem, fault=None) if problem else None


def check_stale_fetch(
    target: WorkerTarget, baseline: WorkerBaseline, retries: Retries, directory: Path, fetch: str
) -> WorkerEvidence | None:
    """Pause a worker at the failpoint ``fetch``, while the job fails in another. It must not start the retry early.

    How long a retry must wait is unknown. But one that a new worker would not start at a later time is too early.
    """

    def check() -> WorkerEvidence | None:
        failing = retries.failing(1)
        return check_event(
            target, baseline, new_directory(directory), WorkerEvent.HELD_UP, fetch, failing, pause=Pause.BRIEF
        )

    evidence = check()
    if evidence is None or evidence.fault is None or not isinstance(evidence.problem, EarlyRetry):
        return evidence
    label = evidence.fault.failpoint.report.label
    for _ in range(REPETITIONS):
        if _is_due(target, baseline, retries, new_directory(directory), label, evidence.problem.after_s):
            return None
        repeated = check()
        if repeated is None or not isinstance(repeated.problem, EarlyRetry):
            return repeated
    return evidence


def _is_due(
    target: WorkerTarget, baseline: WorkerBaseline, retries: Retries, directory: Path, fetch_label: str, after_s: float
) -> bool:
    """Return whether a worker that starts this long after a failure takes the job with its first fetch."""
    with start_run(target, directory, FEW_JOBS, target.config.guarantees[RAISED], baseline.traits) as run:
        deployment = run.deployment
        first = _run_until_failure(run, retries.failing(1))
        if deployment.wait(after_s, lambda: deployment.starts[retries.job] > 1):
            return True
        deployment.signal_worker(first, signal.SIGSTOP)  # otherwise the fetch that is awaited might be its own
        start_and_await_read(deployment, fetch_label, run.traits.settle_s)
        return deployment.wait(after_s, lambda: deployment.starts[retries.job] > 1)


def _run_until_failure(run: WorkerRun, failing: Failing) -> psutil.Popen:
    run.fail(failing)
    worker = run.deployment.start_worker()
    if not run.deployment.wait(run.traits.usual_s + RECOVERY_S, lambda: not run.deployment.has_failures_due):
        raise Unchecked(gaps.JOB_NOT_STARTED)
    return worker
