"""The technique ``enqueued``: a job must run, and run once, whenever it arrives.

All other checks enqueue their jobs before the first worker starts. In production, most jobs arrive later, and other
code fetches them, such as a listener. The moment between the two ways is the usual place of a bug::

    worker                         producer
    SELECT ...: no job
                                   INSERT ...; NOTIFY jobs
    LISTEN jobs; waits forever

A worker that exits when it finds no job is correct: whoever starts such workers starts another.
"""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import psutil

from fencepost.base.errors import NotApplicable
from fencepost.deployment.protocol import JOB_NAMES
from fencepost.gate.workers import gaps, messages
from fencepost.gate.workers.baseline import WorkerBaseline
from fencepost.gate.workers.events import Arrival, WorkerEvent
from fencepost.gate.workers.evidence import WorkerEvidence, WorkerFault
from fencepost.gate.workers.findings import JobLost, JobOverlooked
from fencepost.gate.workers.gaps import Unchecked
from fencepost.gate.workers.run import FEW_JOBS, WorkerRun, start_run
from fencepost.gate.workers.stalls import NEW_JOBS, happens_in_the_end
from fencepost.gate.workers.target import WorkerTarget
from fencepost.gate.workers.verdict import CONCURRENT_WORKERS, concurrent_jobs
from fencepost.program import worker_events

ENQUEUED = WorkerEvent.ENQUEUED
SPARE_JOB = JOB_NAMES[-1]


def check_early_jobs(target: WorkerTarget, baseline: WorkerBaseline, directory: Path) -> WorkerEvidence | None:
    """Enqueue the jobs before the worker starts. ``directory`` is an unused scratch directory."""
    if not baseline.only_listens:  # the baseline was that run
        return None
    with start_run(target, directory, FEW_JOBS, target.config.guarantees[ENQUEUED], baseline.traits) as run:
        run.arrival = Arrival.EARLY
        worker = run.deployment.start_worker()
        evidence = judge_arrivals(run, FEW_JOBS, [worker], fault=None)
    if evidence is None and not run.incomplete_job() and run.guarantee.forbids_loss:
        gaps.LOST_IN_FIRST_RUN.post(target.path)
    return evidence


def check_idle_workers(target: WorkerTarget, baseline: WorkerBaseline, directory: Path) -> WorkerEvidence | None:
    """Enqueue many jobs at once while several workers wait for one. ``directory`` is an unused scratch directory."""
    _require_second_producer(baseline)
    with start_run(target, directory, (), target.config.guarantees[ENQUEUED], baseline.traits) as run:
        run.arrival = Arrival.WHEN_IDLE
        workers = run.start_idle_workers(CONCURRENT_WORKERS)
        if _have_exited(workers):
            raise NotApplicable(messages.NEVER_IDLE)
        run.later_jobs = [job for job in concurrent_jobs(baseline) if job != SPARE_JOB]
        with run.delay.enqueuing():
            if not run.deployment.put_more(*run.later_jobs):
                raise Unchecked(gaps.CANNOT_ENQUEUE_LATER)
        return judge_arrivals(run, run.later_jobs, workers, fault=None)


def check_arrival(target: WorkerTarget, baseline: WorkerBaseline, directory: Path, part: str) -> WorkerEvidence | None:
    """Enqueue a job while the worker is at the failpoint ``part``. ``directory`` is an unused scratch directory."""
    _require_second_producer(baseline)
    with start_run(target, directory, FEW_JOBS, target.config.guarantees[ENQUEUED], baseline.traits) as run:
        run.arrival = Arrival.AT_FAILPOINT
        worker = run.start_paused(ENQUEUED, part)
        run.later_jobs = NEW_JOBS[:1]
        with run.delay.enqueuing():
            is_enqueued = worker_events.enqueue_meanwhile(run.deployment, worker, NEW_JOBS[0], run.traits.settle_s)
        if not is_enqueued:
            if run.deployment.put_more(SPARE_JOB):
                raise NotApplicable(messages.PRODUCER_IS_LOCKED_OUT)
            raise Unchecked(gaps.CANNOT_ENQUEUE_LATER)
        # The pause for the producer may have cost an earlier job its lease, so only the new one is judged.
        return judge_arrivals(run, run.later_jobs, [worker.process], WorkerFault(ENQUEUED, worker.failpoint))


def _require_second_producer(baseline: WorkerBaseline) -> None:
    if baseline.traits.import_sets_up:
        raise Unchecked(gaps.CANNOT_IMPORT_AGAIN)


def judge_arrivals(
    run: WorkerRun, jobs: Sequence[str], workers: Sequence[psutil.Popen], fault: WorkerFault | None
) -> WorkerEvidence | None:
    """Return the evidence if one of the jobs runs twice, or does not run although one of the workers stays alive."""
    counts_duplicates = run.wait_until_due()
    job = _ignored_job(run, jobs, workers)
    if job is None:
        run.deployment.wait(run.traits.quiet_s, lambda: run.repeated_job(jobs) is not None)
    if counts_duplicates and (repeated := run.repeated_job(jobs)):
        return run.evidence(repeated, fault)
    if job is None:
        return None
    # The evidence ends here, since the next step only tells which of the two problems this is.
    evidence = run.evidence(JobOverlooked(job), fault)
    return evidence if _is_still_stored(run, job) else replace(evidence, problem=JobLost(job))


def _ignored_job(run: WorkerRun, jobs: Sequence[str], workers: Sequence[psutil.Popen]) -> str | None:
    """Return a job that does not complete although a worker stays alive. A duplicate ends the wait."""

    def waiting_jobs() -> list[str]:
        if run.repeated_job(jobs) or _have_exited(workers):
            return []
        return [job for job in jobs if not run.deployment.completions[job]]

    while waiting := waiting_jobs():
        if not happens_in_the_end(run, lambda: waiting_jobs() != waiting):
            return waiting[0]
    return None


def _is_still_stored(run: WorkerRun, job: str) -> bool:
    """Return whether the job completes after all, once another job has arrived and another worker has started."""
    deployment = run.deployment
    deployment.put_more(SPARE_JOB)
    deployment.start_worker()
    return deployment.wait(run.traits.settle_s + run.traits.recovery_s, lambda: deployment.completions[job] > 0)


def _have_exited(workers: Sequence[psutil.Popen]) -> bool:
    return all(worker.poll() is not None for worker in workers)
