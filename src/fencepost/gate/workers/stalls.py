"""Finds a worker that is alive after a fault, but takes no more jobs. No supervisor would replace it."""

from collections.abc import Callable
from pathlib import Path
from typing import Protocol

import psutil

from fencepost.deployment.protocol import JOB_NAMES
from fencepost.gate.workers import gaps
from fencepost.gate.workers.config import Promise
from fencepost.gate.workers.evidence import WorkerEvidence
from fencepost.gate.workers.findings import WorkerStalled
from fencepost.gate.workers.gaps import Unchecked
from fencepost.gate.workers.run import FEW_JOBS, WorkerRun, WorkerTraits, new_directory, start_run
from fencepost.gate.workers.target import WorkerTarget

NEW_JOBS = JOB_NAMES[len(FEW_JOBS) :][:2]
BACKOFF_S = 600  # a worker may wait this long before it reconnects
BACKOFF_BUDGET_S = 3  # the real time in which to skip as much of that as possible
MIN_BACKOFF_S = 35  # this much is allowed even if none of it can be skipped


class StallCheck(Protocol):
    """Runs a check in an unused scratch directory."""

    def __call__(self, scratch: Path, *, looks_for_stall: bool) -> WorkerEvidence | None: ...


def blaming_only_new_stalls(
    check: StallCheck, target: WorkerTarget, traits: WorkerTraits, directory: Path
) -> WorkerEvidence | None:
    """Run the check. If the worker ignores new jobs even without a fault, that is for ``enqueued`` to report."""
    evidence = check(directory, looks_for_stall=True)
    if evidence is None or not isinstance(evidence.problem, WorkerStalled):
        return evidence
    with start_run(target, new_directory(directory), FEW_JOBS, Promise.AT_LEAST_ONCE, traits) as run:
        worker = run.deployment.start_worker()
        run.deployment.wait(traits.settle_s)
        stalls_anyway = has_stalled(run, worker)
    return check(new_directory(directory), looks_for_stall=False) if stalls_anyway else evidence


def happens_in_the_end(run: WorkerRun, has_happened: Callable[[], bool]) -> bool:
    """Let the workers run for a long back-off and two leases, or until the condition holds. Start no other worker.

    Raise ``Unsupported`` if that takes a clock that cannot be set.
    """
    if run.deployment.wait(run.traits.settle_s, has_happened):
        return True
    with run.clock.fast_forwarding():
        if _reacts_after_backoff(run, has_happened):
            return True
        _leap(run)
        return run.deployment.wait(run.traits.recovery_s, has_happened)


def has_stalled(run: WorkerRun, worker: psutil.Popen) -> bool:
    """Enqueue new jobs, and return whether the only worker neither runs one of them nor exits.

    Raise ``Unsupported`` if that is undecided, because the worker may be waiting for a lease that cannot expire.
    """
    deployment = run.deployment
    first_job, second_job = NEW_JOBS

    def has_reacted() -> bool:
        return worker.poll() is not None or any(deployment.completions[job] for job in NEW_JOBS)

    if run.traits.import_sets_up:  # no second producer could import the check file
        return False
    if has_reacted() or not deployment.put_more(first_job) or deployment.wait(run.traits.settle_s, has_reacted):
        return False
    with run.clock.fast_forwarding():
        if _reacts_after_backoff(run, has_reacted):
            return False
        # If it has reconnected by now, it has only missed the notification of the first job.
        if not deployment.put_more(second_job) or deployment.wait(run.traits.settle_s, has_reacted):
            return False
        _leap(run)
        return not deployment.wait(run.traits.recovery_s, has_reacted)


def _reacts_after_backoff(run: WorkerRun, has_reacted: Callable[[], bool]) -> bool:
    started = run.clock.poll()
    if run.wait_for_long(has_reacted, BACKOFF_S, BACKOFF_BUDGET_S):
        return True
    if not run.clock.moves_storage:
        raise Unchecked(gaps.CLOCK_CANNOT_BE_SET)
    waited_s = run.clock.poll() - started
    _leap(run)
    return run.deployment.wait(max(run.traits.settle_s, MIN_BACKOFF_S - waited_s), has_reacted)


def _leap(run: WorkerRun) -> None:
    """End a longer back-off. The worker may also take no job until the lease of one that it has forgotten expires."""
    run.clock.leap(max(run.target.config.lease_s, BACKOFF_S, run.offer.delay_s))
