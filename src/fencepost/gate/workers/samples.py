"""The runs that ``results`` compares, besides the baseline and that of ``retries``. None has a stale write.

A run raises ``Unsupported`` if the queue does not do what the run is meant to show.
"""

from dataclasses import replace
from pathlib import Path

from fencepost.base.errors import Unsupported
from fencepost.gate.workers import gaps
from fencepost.gate.workers.baseline import WorkerBaseline
from fencepost.gate.workers.config import Promise
from fencepost.gate.workers.events import RAISED, WorkerEvent
from fencepost.gate.workers.facts import Fact, facts_in
from fencepost.gate.workers.failing import ALWAYS, Fate
from fencepost.gate.workers.results import Sample
from fencepost.gate.workers.retries import Retries, RetryObserver, wait_for_recovery
from fencepost.gate.workers.run import FEW_JOBS, new_directory, start_run
from fencepost.gate.workers.stale_writes import await_successor
from fencepost.gate.workers.target import WorkerTarget
from fencepost.program.worker_events import wake_worker


def sample_takeover(target: WorkerTarget, baseline: WorkerBaseline, retries: Retries, directory: Path) -> Sample:
    """Let a successor complete the job of a worker that never resumes."""
    with start_run(target, directory, [retries.job], Promise.AT_LEAST_ONCE, baseline.traits) as run:
        successor = await_successor(run, run.start_paused(WorkerEvent.HELD_UP, baseline.first_start))
        if successor is None:
            raise Unsupported("no successor has started the job")
        held = facts_in(target.rows())
        run.clock.release(after_s=run.traits.quiet_s)
        wake_worker(run.deployment, successor)
        run.deployment.wait(run.traits.settle_s)
        return Sample(facts_in(target.rows()), frozenset(held))


def sample_retry(target: WorkerTarget, baseline: WorkerBaseline, retries: Retries, directory: Path) -> Sample:
    """Let a job succeed at its second attempt."""
    if retries.attempts == 1:
        raise Unsupported("the queue does not retry")
    if sample := _sample_retry(target, baseline, retries, new_directory(directory)):
        return sample
    sample = _sample_retry(target, baseline, retries, new_directory(directory))
    if sample is None:  # a loss that repeats is for ``raised`` to report
        raise Unsupported("the job has not completed")
    if target.config.guarantees[RAISED].forbids_loss:
        gaps.lost_once_after_failure(retries.job).post(target.path)
    return sample


def _sample_retry(target: WorkerTarget, baseline: WorkerBaseline, retries: Retries, directory: Path) -> Sample | None:
    seen: set[Fact] = set()
    with start_run(target, directory, [retries.job], Promise.AT_LEAST_ONCE, baseline.traits) as run:
        deployment = run.deployment
        run.fail(replace(retries.failing(1), fate=Fate.RETRY))
        deployment.observe(lambda _failpoint: seen.update(facts_in(target.rows())))
        deployment.start_successor(delay_s=0)
        run.wait_for_retry()
        if wait_for_recovery(run):
            return None
        deployment.wait(run.traits.quiet_s)
        return Sample(facts_in(target.rows()), frozenset(seen))


def sample_failures(target: WorkerTarget, baseline: WorkerBaseline, retries: Retries, directory: Path) -> Sample:
    """Let two jobs fail until the queue gives them up, or once if it is not known to do so."""
    attempts = retries.attempts if retries.gives_up else 1
    with start_run(target, directory, FEW_JOBS, Promise.AT_LEAST_ONCE, baseline.traits) as run:
        for job in FEW_JOBS:
            run.deployment.fail(job, ALWAYS)
        RetryObserver(run, baseline).run_out_of_attempts(len(FEW_JOBS) * attempts)
        return Sample(facts_in(target.rows()))
