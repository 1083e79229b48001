"""The checks of a whole worker: in the end, each job must have completed as often as ``PROMISE`` says."""

from collections.abc import Iterable
from pathlib import Path
from typing import assert_never

import psutil

from fencepost.errors import Unsupported
from fencepost.program import worker_events
from fencepost.program.deployment import PausedWorker
from fencepost.program.worker_protocol import JOB_NAMES
from fencepost.storage.base import is_busy_message
from fencepost.workers import messages
from fencepost.workers.baseline import UNSEEN_STORAGE, Baseline
from fencepost.workers.events import TOGETHER, Event
from fencepost.workers.evidence import Evidence, Fault
from fencepost.workers.findings import (
    JobForgotten,
    JobLost,
    JobNotReleased,
    Problem,
    SlowShutdown,
    WorkerCrashed,
)
from fencepost.workers.history import History
from fencepost.workers.run import FEW_JOBS, QUIET_S, RECOVERY_S, Run, start_run
from fencepost.workers.target import WorkerTarget

CONCURRENT_WORKERS = 3
CONCURRENT_JOBS = JOB_NAMES


def check_event(target: WorkerTarget, baseline: Baseline, directory: Path, event: Event, part: str) -> Evidence | None:
    """Inject the event at the failpoint named ``part``. Return the evidence for a problem, or None if there is none.

    ``directory`` is an unused scratch directory. Raise ``Unsupported`` if there can be no verdict.
    """
    if part == UNSEEN_STORAGE:
        raise Unsupported(messages.DRIVER_NOT_SEEN)
    with start_run(target, directory, FEW_JOBS, target.config.guarantees[event], baseline.traits) as run:
        worker = run.deployment.start_paused(part, baseline.traits.usual_s + RECOVERY_S)
        if worker is None:
            raise Unsupported(messages.FAILPOINT_NOT_REACHED)
        if not event.applies_to(worker.failpoint.report, has_server=target.has_server):
            raise Unsupported(messages.EVENT_DOES_NOT_APPLY)
        return _EventCheck(run, event, worker).run()


def check_together(target: WorkerTarget, baseline: Baseline, directory: Path) -> Evidence | None:
    """Let several workers run ``CONCURRENT_JOBS`` at full speed, to find races that no single failpoint shows.

    ``directory`` is an unused scratch directory.
    """
    with start_run(target, directory, CONCURRENT_JOBS, target.config.guarantees[TOGETHER], baseline.traits) as run:
        workers = [run.deployment.start_worker() for _ in range(CONCURRENT_WORKERS)]
        # One worker may complete all jobs before the others start and crash, so do not end this wait early.
        run.deployment.wait(baseline.traits.usual_s + QUIET_S)

        problems: list[Problem | None] = []
        if job := run.wait_for_owed_jobs():
            problems.append(JobLost(job))
        problems.append(run.duplicated_job())
        problems.extend(_crash_of(run, worker) for worker in workers)
        return _evidence(run, problems, fault=None)


def _crash_of(run: Run, worker: psutil.Popen) -> WorkerCrashed | None:
    status = worker.poll()
    if not status:
        return None
    error = run.last_output(worker)
    if is_busy_message(error):  # a lock timeout is expected under contention, and a supervisor would restart the worker
        return None
    return WorkerCrashed(run.deployment.index_of(worker), status, error)


class _EventCheck:
    """Injects an event into a paused worker, and then gives its successors time to complete the jobs."""

    def __init__(self, run: Run, event: Event, worker: PausedWorker) -> None:
        self._run = run
        self._event = event
        self._worker = worker
        self._config = run.target.config
        self._delay: SlowShutdown | JobNotReleased | JobForgotten | None = None
        self._loss: JobLost | None = None

    def run(self) -> Evidence | None:
        """Run the check to its end, and return the evidence for its most severe problem."""
        self._inject()
        if self._run.owed_job() and not self._run.duplicated_job():
            self._allow_second_lease()
        problems = (self._loss, self._run.duplicated_job(), self._delay, self._run.leftover())
        return _evidence(self._run, problems, Fault(self._event, self._worker.failpoint))

    def _inject(self) -> None:
        deployment = self._run.deployment
        match self._event:
            case Event.KILLED:
                worker_events.kill_worker(deployment, self._worker, self._config.lease_s)
            case Event.STOPPED:
                self._stop()
            case Event.LIMITED:
                worker_events.exceed_time_limit(deployment, self._worker, self._config.lease_s)
            case Event.HELD_UP:
                worker_events.pause_worker(deployment, self._worker, self._config.lease_s)
            case Event.UNANSWERED:
                worker_events.lose_statement_result(deployment, self._worker, self._config.lease_s)
            case _:
                assert_never(self._event)

    def _stop(self) -> None:
        """Ask the worker to stop. It must exit in time, and leave no job waiting for its lease to expire."""
        exits_in_time = worker_events.stop_worker(self._run.deployment, self._worker, self._config.stop_signal)
        if not exits_in_time:
            self._delay = SlowShutdown(worker_events.STOP_GRACE_S)
        elif job := self._run.wait_for_owed_jobs():
            self._delay = JobNotReleased(job)

    def _allow_second_lease(self) -> None:
        """Start one more worker a lease later, because some libraries recover a job in two steps.

        A job that still does not complete counts as lost, unless killing the first worker releases it.
        """
        run = self._run
        run.deployment.start_successor(self._config.lease_s)
        # If the check has already found a problem, save the time of a long wait.
        job = run.owed_job() if self._delay else run.wait_for_owed_jobs()
        if job is None:
            return
        if not run.clock.moves_storage and not self._delay:
            raise Unsupported(messages.CLOCK_CANNOT_BE_SET)
        if self._worker.process.poll() is None:  # its heartbeat may be what keeps others from taking the job
            worker_events.kill_worker(run.deployment, self._worker, self._config.lease_s)
            self._delay = JobForgotten(job)
        if run.incomplete_job() and run.clock.moves_storage and not run.duplicated_job():
            self._loss = JobLost(job)


def _evidence(run: Run, problems: Iterable[Problem | None], fault: Fault | None) -> Evidence | None:
    """Return the evidence for the first of these problems that has occurred. They are ordered by severity."""
    problem = next((problem for problem in problems if problem), None)
    if problem is None:
        return None
    return Evidence(
        problem=problem,
        fault=fault,
        history=History(run.deployment.history.read()),
        jobs=tuple(run.jobs),
        guarantee=run.guarantee,
        server=run.target.storage.kind,
        pending_words=frozenset(run.stored_pending_words()),
    )
