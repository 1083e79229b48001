"""The checks of a whole worker: in the end, each job must have been done as often as the check file promises."""

from collections.abc import Sequence
from pathlib import Path
from typing import assert_never

from fencepost.errors import Unsupported
from fencepost.program import worker_events
from fencepost.program.deployment import PausedWorker
from fencepost.program.worker_protocol import JOB_NAMES
from fencepost.storage.base import is_busy_message
from fencepost.workers import messages, script
from fencepost.workers.baseline import UNSEEN_STORAGE, Baseline
from fencepost.workers.events import TOGETHER, Event
from fencepost.workers.findings import (
    JobForgotten,
    JobLost,
    JobNotReleased,
    Problem,
    WorkerCrashed,
    WorkerFinding,
    WorkerIgnoresStop,
)
from fencepost.workers.run import FEW_JOBS, PATIENCE_S, QUIET_S, Run, start_run
from fencepost.workers.target import WorkerTarget

CONCURRENT_WORKERS = 3
CONCURRENT_JOBS = JOB_NAMES


def check_event(
    target: WorkerTarget, baseline: Baseline, directory: Path, event: Event, part: str
) -> WorkerFinding | None:
    """Make the event happen to a worker at the failpoint named ``part``, and judge how often each job is done.

    ``directory`` is an unused scratch directory. Raise ``Unsupported`` if there can be no verdict.
    """
    if part == UNSEEN_STORAGE:
        raise Unsupported(messages.DRIVER_NOT_SEEN)
    with start_run(target, directory, FEW_JOBS, target.config.promises[event], baseline.traits) as run:
        worker = run.deployment.start_paused(part, baseline.traits.usual_s + PATIENCE_S)
        if worker is None:
            raise Unsupported(messages.FAILPOINT_NOT_REACHED)
        if not event.applies_to(worker.failpoint.report, has_server=target.has_server):
            raise Unsupported(messages.EVENT_DOES_NOT_APPLY)
        return _EventCheck(run, event, worker).judge()


def check_together(target: WorkerTarget, baseline: Baseline, directory: Path) -> WorkerFinding | None:
    """Let several workers do ``CONCURRENT_JOBS`` at full speed, to find races that no single failpoint shows.

    ``directory`` is an unused scratch directory.
    """
    with start_run(target, directory, CONCURRENT_JOBS, target.config.promises[TOGETHER], baseline.traits) as run:
        workers = [run.launcher.start_worker() for _ in range(CONCURRENT_WORKERS)]
        # One worker may do all jobs before the others start and crash, so do not end this wait early.
        run.deployment.wait(baseline.traits.usual_s + QUIET_S)

        problems: list[Problem] = []
        if job := run.wait_for_owed_jobs():
            problems.append(JobLost(job))
        if repeated := run.repeated_job():
            problems.append(repeated)
        errors = [run.last_output(worker) for worker in workers if worker.poll() not in (None, 0)]
        # A lock timeout is to be expected under contention, and a supervisor would restart the worker, so ignore it.
        problems.extend(WorkerCrashed(error) for error in errors if not is_busy_message(error))
        remarks = [messages.concurrent_workers(CONCURRENT_WORKERS)]
        return _worst_finding(run, problems, remarks, script.together_steps(CONCURRENT_WORKERS))


class _EventCheck:
    """Makes an event happen to a paused worker, and then gives its successors time to do the jobs."""

    def __init__(self, run: Run, event: Event, worker: PausedWorker) -> None:
        self._run = run
        self._event = event
        self._worker = worker
        self._config = run.target.config
        self._delay: WorkerIgnoresStop | JobNotReleased | JobForgotten | None = None
        self._loss: JobLost | None = None
        self._ignores_stop = False
        self._needs_second_lease = False  # whether the problem shows only after a second successor

    def judge(self) -> WorkerFinding | None:
        """Run the check to its end, and return its worst problem."""
        self._inject()
        if self._run.owed_job() and not self._run.repeated_job():
            self._allow_second_lease()
        candidates = (self._loss, self._run.repeated_job(), self._delay, self._run.leftover())
        problems = [problem for problem in candidates if problem]
        return _worst_finding(self._run, problems, self._remarks(), self._script_steps())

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
                worker_events.hold_up_worker(deployment, self._worker, self._config.lease_s)
            case Event.UNANSWERED:
                worker_events.lose_statement_result(deployment, self._worker, self._config.lease_s)
            case _:
                assert_never(self._event)

    def _stop(self) -> None:
        """Ask the worker to stop. It must exit in time, and leave no job waiting for the end of its lease."""
        exits_in_time = worker_events.stop_worker(self._run.deployment, self._worker, self._config.stop_signal)
        if not exits_in_time:
            self._ignores_stop = True
            self._delay = WorkerIgnoresStop(worker_events.STOP_GRACE_S)
        elif job := self._run.wait_for_owed_jobs():
            self._delay = JobNotReleased(job)

    def _allow_second_lease(self) -> None:
        """Start one more worker a lease later, because some libraries recover a job in two steps.

        A job that is still not done counts as lost, unless killing the first worker releases it.
        """
        run = self._run
        run.deployment.start_successor(self._config.lease_s)
        # If the check has already found a problem, save the time of a long wait.
        job = run.owed_job() if self._delay else run.wait_for_owed_jobs()
        self._needs_second_lease = bool(job or run.repeated_job())
        if job is None:
            return
        if not run.clock.moves_storage and not self._delay:
            raise Unsupported(messages.CLOCK_CANNOT_BE_SET)
        if self._worker.process.poll() is None:  # its heartbeat may be what keeps others from taking the job
            worker_events.kill_worker(run.deployment, self._worker, self._config.lease_s)
            self._delay = JobForgotten(job)
        if run.undone_job() and run.clock.moves_storage and not run.repeated_job():
            self._loss = JobLost(job)

    def _remarks(self) -> list[str]:
        first = messages.first_worker(
            self._event, self._worker.failpoint, self._config.stop_signal, ignores_stop=self._ignores_stop
        )
        successors = messages.successors(
            self._run.deployment.successor_delays_s, last_follows_kill=isinstance(self._delay, JobForgotten)
        )
        return [first, *successors]

    def _script_steps(self) -> list[str]:
        return script.event_steps(
            self._config,
            self._event,
            self._worker.failpoint.name,
            ignores_stop=self._ignores_stop,
            needs_second_lease=self._needs_second_lease,
        )


def _worst_finding(
    run: Run, problems: Sequence[Problem], remarks: Sequence[str], script_steps: Sequence[str]
) -> WorkerFinding | None:
    if not problems:
        return None
    worst = min(problems, key=lambda problem: problem.severity)
    return WorkerFinding(
        problem=worst,
        headline=messages.headline(worst),
        story=messages.story(run.target.config.command_text, remarks, run.times_done()),
        script=script.standalone_script(run.target, run.jobs, script_steps),
    )
