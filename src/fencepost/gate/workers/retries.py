"""Runs a worker whose first job always raises, to learn how it retries, and which code only a failure reaches.

Queues differ in what they do with such a job, and most choices are correct: never retry, retry a few times and then
keep a dead letter or drop the job, or retry forever. So the checks in ``failed_jobs`` compare a run that has a second
fault with this one. This run is judged only by what happens to the other job.
"""

from dataclasses import dataclass
from pathlib import Path

import psutil

from fencepost.base.notices import Topic, post
from fencepost.deployment.controller import ReachedFailpoint
from fencepost.deployment.protocol import WorkerFailpointKind
from fencepost.gate.workers import gaps, messages
from fencepost.gate.workers.baseline import Code, WorkerBaseline
from fencepost.gate.workers.events import RAISED
from fencepost.gate.workers.evidence import WorkerEvidence
from fencepost.gate.workers.facts import Facts, facts_in
from fencepost.gate.workers.failing import ALWAYS, Failing, Fate, NextAttempt
from fencepost.gate.workers.findings import JobBlocked, JobLost
from fencepost.gate.workers.gaps import Unchecked
from fencepost.gate.workers.run import FEW_JOBS, QUIET_S, WorkerRun, start_run
from fencepost.gate.workers.target import WorkerTarget

MAX_ATTEMPTS = 12  # shows the end of ten retries; nothing is assumed about a later attempt
MAX_FAILPOINTS = 6  # after each failure
SHORT_BACKOFF_S = 60  # the first leap is short, because a job may also have a deadline
LONG_BACKOFF_S = 3600
BACKOFF_LOOKAHEAD = 5  # a back-off may be random, so a run allows for those of this many later attempts
BACKOFF_GROWTH = 2  # a long leap is this many times all leaps so far, to keep up with an exponential back-off


@dataclass(frozen=True)
class HandlerFailpoint:
    """A failpoint in the code that handles a failure or moves a job whose retry is due, or the start of an attempt."""

    name: str
    failures: int
    """How many attempts have failed by then."""
    follows_write: bool
    earlier_backoffs_s: tuple[float, ...]


@dataclass(frozen=True)
class Retries:
    """What a worker does with a job that always fails. It can be pickled."""

    job: str
    attempts: int
    gives_up: bool
    """Whether the queue was seen to give up. If not, it may still do so right after the last of these attempts."""
    backoffs_s: tuple[float, ...]
    """For each attempt, the longest leap of the clock on the way to it."""
    first_delay_s: float
    """The time from the first attempt to the second, if there is one."""
    given_up: Facts
    """What is stored long after the queue has given up; nothing if it has not."""
    failpoints: tuple[HandlerFailpoint, ...]
    starts: tuple[HandlerFailpoint, ...]
    """The start of each attempt of the first worker."""
    evidence: WorkerEvidence | None

    @property
    def distinct_starts(self) -> list[HandlerFailpoint]:
        """The starts of the first attempt, and of the last two. A takeover may count as an attempt, or not."""
        last = [start for start in self.starts[1:] if self.gives_up and start.failures >= self.attempts - 2]
        return [*self.starts[:1], *last]

    def failing(
        self, times: int, earlier_backoffs_s: tuple[float, ...] = (), *, keeps_dead_letters: bool = False
    ) -> Failing:
        """Return the plan for a run in which this many attempts fail, and a second fault may cost one more."""
        attempts_left = self.attempts - times
        if attempts_left > 1:
            fate = Fate.RETRY
        elif keeps_dead_letters:
            fate = Fate.DEAD_LETTER
        else:
            fate = Fate.RETRY if attempts_left and self.gives_up else Fate.NOTHING
        next_attempt = NextAttempt.PERHAPS_ENDLESS
        if self.gives_up:
            next_attempt = NextAttempt.LIMITED if attempts_left else NextAttempt.NONE
        backoff_s = max(self.backoffs_s[: times + BACKOFF_LOOKAHEAD])
        return Failing(self.job, times, fate, backoff_s, earlier_backoffs_s, next_attempt)


def observe_retries(target: WorkerTarget, baseline: WorkerBaseline, directory: Path) -> Retries:
    """Let every attempt at the first job fail. ``directory`` is an unused scratch directory."""
    job = baseline.first_job
    with start_run(target, directory, FEW_JOBS, target.config.guarantees[RAISED], baseline.traits) as run:
        run.fail(Failing(job, ALWAYS, Fate.NOTHING))
        observer = RetryObserver(run, baseline)
        gives_up = observer.run_out_of_attempts(MAX_ATTEMPTS)
        attempts = run.deployment.failures[job]
        if attempts == 0:
            raise Unchecked(gaps.JOB_NOT_STARTED)
        if not baseline.unread_files and (names := target.unread(target.files())):  # such as dead letters
            post(Topic.ADVICE, messages.unread_files(target.path, names))
        if observer.first_exit is not None and observer.first_exit < attempts:
            post(Topic.ADVICE, messages.exits_between_attempts(target.path, observer.first_exit))
        return Retries(
            job=job,
            attempts=attempts,
            gives_up=gives_up,
            backoffs_s=tuple(observer.longest_backoffs_s),
            first_delay_s=observer.first_delay_s,
            given_up=facts_in(target.rows()) if gives_up else Facts(),
            failpoints=tuple(observer.failpoints),
            starts=tuple(observer.starts),
            evidence=_judge_other_job(run, job, gives_up=gives_up),
        )


def _judge_other_job(run: WorkerRun, failing_job: str, *, gives_up: bool) -> WorkerEvidence | None:
    waiting_job = run.owed_job()
    blocked = run.evidence(JobBlocked(waiting_job), fault=None) if waiting_job and not gives_up else None
    run.deployment.fail(failing_job, times=0)
    if lost_job := wait_for_recovery(run):
        return run.evidence(JobLost(lost_job), fault=None)
    duplicate = run.duplicated_job()
    return run.evidence(duplicate, fault=None) if duplicate else blocked


def wait_for_recovery(run: WorkerRun) -> str | None:
    """Start a worker after each of two leases, while a job is owed. Return a job that does not complete even so."""
    for _ in range(2):
        if run.owed_job():
            run.deployment.start_successor(run.target.config.lease_s)
    job = run.wait_for_owed_jobs()
    if job and not run.clock.moves_storage:
        raise Unchecked(gaps.CLOCK_CANNOT_BE_SET)
    return job


class RetryObserver:
    """Drives a run from one attempt to the next, and records the failpoints that the baseline has not reached."""

    def __init__(self, run: WorkerRun, baseline: WorkerBaseline) -> None:
        self.failpoints: list[HandlerFailpoint] = []
        self.starts: list[HandlerFailpoint] = []
        self.longest_backoffs_s: list[float] = []
        self.backoffs_s: list[float] = []
        self.first_exit: int | None = None
        """How many attempts had failed when the first worker exited."""
        self._run = run
        self._known_code = set(baseline.code)
        self._rows = run.target.rows()
        self._start_times: list[float] = []
        run.deployment.board.reports_statements = True
        self._first_worker: psutil.Popen = run.deployment.start_worker()
        self._worker = self._first_worker

    @property
    def first_delay_s(self) -> float:
        return self._start_times[1] - self._start_times[0] if len(self._start_times) > 1 else 0

    def run_out_of_attempts(self, limit: int) -> bool:
        """Return True once no further attempt comes, or False after this many."""
        run = self._run
        while run.deployment.failures.total() < limit:
            if not self._await_attempt():
                return True
        run.deployment.wait(run.traits.settle_s, lambda: run.owed_job() is None)
        return False

    def _await_attempt(self) -> bool:
        run = self._run
        failures = run.deployment.failures.total()
        lease_s = run.target.config.lease_s
        # Once a back-off has proved to be long, only let the worker finish what it is doing before the next leap.
        is_known_to_wait = bool(self.backoffs_s) and not run.traits.has_long_jobs
        if self._fails_again(failures, QUIET_S if is_known_to_wait else run.traits.settle_s):
            return True
        long_s = max(lease_s, LONG_BACKOFF_S, BACKOFF_GROWTH * sum(self.backoffs_s))
        for backoff_s in (min(lease_s, SHORT_BACKOFF_S), long_s):
            run.clock.leap(backoff_s)
            self.backoffs_s.append(backoff_s)
            if self._fails_again(failures, run.traits.settle_s):
                return True
        del self.backoffs_s[-2:]  # they have brought no attempt
        return False

    def _fails_again(self, failures: int, timeout_s: float) -> bool:
        """Wait for another failure. If the worker exits, start a new one at once, as a supervisor would."""
        deployment = self._run.deployment

        def has_failed() -> bool:
            return deployment.failures.total() > failures

        deployment.wait(timeout_s, lambda: has_failed() or self._worker.poll() is not None, self._record)
        if not has_failed() and self._worker.poll() is not None:
            if self._run.traits.import_sets_up:
                raise Unchecked(gaps.CANNOT_RESTART)
            if self.first_exit is None:
                self.first_exit = failures
            self._worker = deployment.start_worker()
            deployment.wait(self._run.traits.settle_s, has_failed, self._record)
        return has_failed()

    def _record(self, reached: ReachedFailpoint) -> None:
        report = reached.report
        if reached.is_doomed:
            self._start_times.append(self._run.clock.poll())
            self.longest_backoffs_s.append(max(self.backoffs_s, default=0))
        if self._worker is not self._first_worker:  # a check can pause only the first worker
            return
        if reached.is_doomed:
            start = HandlerFailpoint(
                reached.name, reached.failures, follows_write=True, earlier_backoffs_s=tuple(self.backoffs_s)
            )
            self.starts.append(start)
        if report.kind is not WorkerFailpointKind.STATEMENT:
            return
        recorded = [failpoint for failpoint in self.failpoints if failpoint.failures == reached.failures]
        is_new = Code.of(report) not in self._known_code and len(recorded) < MAX_FAILPOINTS
        # Failures may be stored by the same code as successes, and that deserves a fault, too.
        needs_write = reached.failures == 1 and not any(failpoint.follows_write for failpoint in recorded)
        if reached.occurrence > MAX_FAILPOINTS and not is_new:  # the worker is polling
            return
        self._known_code.add(Code.of(report))
        rows = self._run.target.rows()
        follows_write = rows != self._rows
        self._rows = rows
        if reached.failures and not report.is_implicit and (is_new or (needs_write and follows_write)):
            self.failpoints.append(
                HandlerFailpoint(reached.name, reached.failures, follows_write, tuple(self.backoffs_s))
            )
