"""One run of a worker on a fresh storage: its deployment, and the progress of its jobs."""

import contextlib
import math
import re
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import psutil

from fencepost.base.errors import ConfigError, Unsupported
from fencepost.base.host.processes import RunState, process_state
from fencepost.deployment.controller import JOB_DURATION_S, PausedWorker, ReachedFailpoint
from fencepost.deployment.launcher import Launcher
from fencepost.deployment.protocol import JOB_NAMES
from fencepost.gate.workers import gaps, messages
from fencepost.gate.workers.bootstrap import write_sitecustomize
from fencepost.gate.workers.clock import WarpedClock
from fencepost.gate.workers.config import Promise
from fencepost.gate.workers.delays import Delay
from fencepost.gate.workers.events import Arrival, WorkerEvent
from fencepost.gate.workers.evidence import WorkerEvidence, WorkerFault
from fencepost.gate.workers.failing import Failing, Fate
from fencepost.gate.workers.findings import JobDuplicated, Leftover, WorkerProblem
from fencepost.gate.workers.gaps import Unchecked
from fencepost.gate.workers.history import History
from fencepost.gate.workers.offers import CHOSEN_JOBS, Offer
from fencepost.gate.workers.pending import StoredWord, words_in
from fencepost.gate.workers.recording import RecordingDeployment
from fencepost.gate.workers.results import Results
from fencepost.gate.workers.target import WorkerTarget

FEW_JOBS = JOB_NAMES[:2]  # one job for the fault, and one that must not be affected
QUIET_S = 1.5  # workers get their usual time and this much more to settle
RECOVERY_S = 6  # the extra time for each incomplete job: a worker may look for abandoned jobs only every few seconds
# The first worker, two successors for a takeover, one after another lease, and one if the first is killed in the end.
MAX_WORKERS_PER_RUN = 5
LATE_START_S = 10  # the extra time for a worker that starts more slowly than the first one
DELAY_BUDGET_S = 3  # the real time in which to let a delay pass by itself, before the clock leaps over the rest
BUSY_LOOKS = 50  # a worker on standby also wakes up now and then
BUSY_LOOK_INTERVAL_S = 0.01
ERROR_LINE = re.compile(r"^[\w.]+(?:Error|\.errors\.\w+): .*", re.MULTILINE)  # such as psycopg.errors.DeadlockDetected


@dataclass(frozen=True)
class WorkerTraits:
    """What a run must know about its worker. The baseline run measures these values, and itself uses defaults."""

    import_sets_up: bool = False
    """Whether the check file can be imported only on an empty storage, as when it creates tables unconditionally."""
    usual_s: float = 0
    """How long a new worker takes to start and to complete ``FEW_JOBS``."""
    pending_words: frozenset[StoredWord] = frozenset()
    """The words that are stored only while a job is unfinished."""
    results: Results = field(default_factory=Results)
    """How the result of a job is stored. This is learned later, for the checks that need it."""
    lead_s: float = 0
    """How long the first worker runs before the delay of its jobs ends. If 0, they are due when it starts."""

    @property
    def has_long_jobs(self) -> bool:
        """Whether the worker is so slow that its runs are fast-forwarded."""
        return self.usual_s > RECOVERY_S

    @property
    def settle_s(self) -> float:
        """The time in which a new worker does all that it usually does."""
        return self.usual_s + QUIET_S

    @property
    def quiet_s(self) -> float:
        """The time in which a worker acknowledges a job after its effect. A long job may go on for a while."""
        return self.settle_s if self.has_long_jobs else QUIET_S

    @property
    def recovery_s(self) -> float:
        """The extra time for each incomplete job."""
        return max(RECOVERY_S, self.usual_s)

    def barrier_s(self, lease_s: float) -> float:
        """Return how long the first jobs of concurrent workers may wait for each other. No lease may expire."""
        return 0 if self.has_long_jobs else min(self.settle_s, lease_s / 2)  # long jobs overlap anyway

    def late_barrier_s(self, lease_s: float) -> float:
        """Like ``barrier_s``, for workers that have missed that barrier."""
        return max(self.barrier_s(lease_s), min(self.settle_s + LATE_START_S, lease_s / 2 - self.usual_s))


class WorkerRun:
    """A deployment, together with its jobs and the guarantee that applies to them. See ``start_run``."""

    def __init__(
        self, target: WorkerTarget, directory: Path, jobs: Sequence[str], guarantee: Promise, traits: WorkerTraits
    ) -> None:
        self.target = target
        self.jobs = jobs
        self.later_jobs: Sequence[str] = ()
        self.arrival: Arrival | None = None
        self.guarantee = guarantee
        self.traits = traits
        self.failing: Failing | None = None
        self.backlog_s: float = 0
        self.offer = Offer(target.values)
        if self.offer.delay_s:  # otherwise, a plain job would have to wait while that delay is skipped
            self.offer = Offer(target.values, (*jobs, *CHOSEN_JOBS))
        self.launcher = Launcher(
            directory,
            target.name,
            target.config.command,
            working_directory=target.home,
            environment=target.environment,
            values=self.offer.positions(JOB_NAMES),
        )
        self.clock = WarpedClock(target, self.launcher)
        self.deployment = RecordingDeployment(
            self.launcher, clock=self.clock, settle_s=traits.settle_s, is_settled=self._is_settled
        )
        self.delay = Delay(self.offer.delay_s, self.clock, self.deployment)

    def fail(self, failing: Failing) -> None:
        """Make the next attempts at a job raise an exception."""
        self.failing = failing
        self.deployment.fail(failing.job, failing.times)

    def age_jobs(self, seconds: float) -> None:
        """Let the jobs wait before the first worker starts."""
        self.backlog_s = seconds
        self.clock.advance(seconds)

    def start_idle_workers(self, count: int) -> list[psutil.Popen]:
        """Start workers on an empty queue, and let them do all that they do before they wait for a job."""
        workers = [self.deployment.start_worker() for _ in range(count)]
        self.deployment.wait(self.traits.settle_s, lambda: all(worker.poll() is not None for worker in workers))
        self.deployment.wait(LATE_START_S, lambda: not any(map(_stays_busy, workers)))
        return workers

    def start_paused(self, event: WorkerEvent, failpoint: str) -> PausedWorker:
        """Run the first worker up to this failpoint. Raise ``Unsupported`` if the event cannot be injected there."""
        job_s = 0 if event is WorkerEvent.SLOW else JOB_DURATION_S  # a pause would hold up a heartbeat task
        backoffs_s = self.failing.earlier_backoffs_s if self.failing else ()
        retries_s = (self.failing.times - 1) * self.traits.settle_s if self.failing else 0
        timeout_s = self.traits.usual_s + retries_s + RECOVERY_S
        with self.delay.phases(self.traits.lead_s) as phases:
            worker = self.deployment.start_paused(failpoint, timeout_s, job_s, backoffs_s, phases)
        if worker is None and not self.deployment.starts:
            raise Unchecked(gaps.JOB_NOT_STARTED)
        if worker is None:  # which statements a worker sends may depend on timing
            raise Unsupported(messages.FAILPOINT_NOT_REACHED)
        if not event.applies_to(worker.failpoint.report, has_server=bool(self.target.servers)):
            raise Unsupported(messages.EVENT_DOES_NOT_APPLY)
        return worker

    def evidence(self, problem: WorkerProblem, fault: WorkerFault | None) -> WorkerEvidence:
        """Return the evidence for a problem, from the run so far."""
        return WorkerEvidence(
            problem=problem,
            fault=fault,
            failing=self.failing,
            backlog_s=self.backlog_s,
            history=History(self.deployment.history.read(), {job: self.offer.label_of(job) for job in JOB_NAMES}),
            jobs=tuple(self.jobs),
            later_jobs=tuple(self.later_jobs),
            arrival=self.arrival,
            offer=self.offer,
            lead_s=self.traits.lead_s,
            guarantee=self.guarantee,
            servers=self.target.servers,
            pending_words=frozenset(self.stored_pending_words()),
        )

    def have_workers_competed(self) -> bool:
        return History(self.deployment.history.read()).have_competed(len(self.jobs) / 2)

    def has_latecomer(self) -> bool:
        """Return whether a second worker has looked for jobs in the end, or is still busy starting."""
        history = History(self.deployment.history.read())
        active = {step.worker for step in history.steps.values()}
        silent = [each for index, each in enumerate(self.deployment.launcher.processes) if index not in active]
        return history.have_competed() or any(map(_stays_busy, silent))

    def completions(self) -> dict[str, int]:
        """Return how often each job has completed."""
        return {job: self.deployment.completions[job] for job in self.jobs}

    def incomplete_job(self) -> str | None:
        """Return the first job that has not completed, whatever the guarantee."""
        for job, times in self.completions().items():
            if times == 0:
                return job
        return None

    def owed_job(self) -> str | None:
        """Return the first job that has not completed although the guarantee requires it."""
        if not self.guarantee.forbids_loss:
            return None
        for job, times in self.completions().items():
            if times == 0 and not self._may_have_given_up(job):
                return job
        return None

    def duplicated_job(self) -> JobDuplicated | None:
        """Return the first job that has completed more often than the guarantee allows."""
        return self.repeated_job() if self.guarantee.forbids_duplicates else None

    def repeated_job(self, among: Sequence[str] = ()) -> JobDuplicated | None:
        """Return the first job, by default of ``jobs``, that has completed more than once, whatever the guarantee."""
        for job in among or self.jobs:
            times = self.deployment.completions[job]
            if times > 1:
                return JobDuplicated(job, times)
        return None

    def leftover(self) -> Leftover | None:
        """Return a trace of an unfinished job that is still stored although all jobs have completed."""
        if self.incomplete_job() or self.failing:  # the baseline does not show what a failure leaves on purpose
            return None
        words = self.stored_pending_words()
        return Leftover(min(words)) if words else None

    def stored_pending_words(self) -> set[StoredWord]:
        """Return the traces of unfinished jobs that the storage holds now."""
        return words_in(self.target.rows()) & self.traits.pending_words

    def wait_for_owed_jobs(self) -> str | None:
        """Wait for each owed job in turn. Return the first job that does not complete in time, or None if all do."""
        self.wait_until_due()
        while job := self.owed_job():
            if not self._wait_until_done(job):
                return job
            self.deployment.settle()
        return None

    def wait_until_due(self, budget_s: float = DELAY_BUDGET_S) -> bool:
        """Let the workers run until no job is delayed any longer, and then settle.

        Return False if the clock had to leap to get there. A duplicate then proves nothing, since each worker has
        missed its heartbeats.
        """
        if not self.delay.remaining_s:
            return True
        is_gradual = self.wait_for_long(lambda: not self.delay.remaining_s, math.inf, budget_s)
        self.delay.skip()
        self.deployment.settle()
        return is_gradual

    def wait_for_retry(self) -> None:
        """If a job is still owed, end the back-off that it may be waiting for, and let the workers settle."""
        if self.failing and self.failing.backoff_s and self.owed_job():
            self.clock.leap(self.failing.backoff_s)
            self.deployment.settle()

    def wait_for_long(
        self,
        until: Callable[[], bool],
        timeout_s: float,
        budget_s: float,
        observer: Callable[[ReachedFailpoint], None] | None = None,
    ) -> bool:
        """Fast-forward until the condition holds. Return False after ``timeout_s``, or ``budget_s`` of real time."""
        stopwatch = self.clock.stopwatch
        end_s = stopwatch.elapsed() + budget_s
        with self.clock.fast_forwarding():
            self.deployment.wait(timeout_s, lambda: until() or stopwatch.elapsed() > end_s, observer)
        return until()

    def last_output(self, process: psutil.Popen) -> str:
        """Return the last error in the log of this process, or else the last line of the log."""
        log = self.launcher.log_path(process).read_text(errors="replace").strip()
        errors: list[str] = ERROR_LINE.findall(log)
        return errors[-1] if errors else log.rpartition("\n")[2]

    def _may_have_given_up(self, job: str) -> bool:
        failing = self.failing
        if failing is None or failing.job != job or failing.fate is Fate.RETRY:
            return False
        return failing.fate is Fate.NOTHING or self.traits.results.shows_dead_letter(self.target.rows())

    def _wait_until_done(self, job: str) -> bool:
        return self.deployment.wait(self.traits.recovery_s, lambda: self.deployment.completions[job] > 0)

    def _is_settled(self) -> bool:
        """Return whether waiting longer cannot change the verdict. A duplicate can occur at any time."""
        if self.guarantee.forbids_duplicates:
            return self.duplicated_job() is not None
        return self.incomplete_job() is None and self.leftover() is None


@contextlib.contextmanager
def start_run(
    target: WorkerTarget, directory: Path, jobs: Sequence[str], guarantee: Promise, traits: WorkerTraits
) -> Iterator[WorkerRun]:
    """Reset the storage and enqueue the jobs. At the end of the context, kill all workers.

    ``directory`` must not have been used by another run. Raise ``ConfigError`` if the jobs cannot be enqueued.
    """
    run = WorkerRun(target, directory, jobs, guarantee, traits)
    with run.deployment:
        if traits.import_sets_up:
            for _ in range(MAX_WORKERS_PER_RUN):
                _add_standby_worker(run)
        target.reset_storage()
        write_sitecustomize(directory, target.bootstrap_settings, standby=False)
        with run.delay.enqueuing() if jobs else contextlib.nullcontext():
            producer = run.deployment.put(jobs)
        if producer.poll() != 0:
            error = None if producer.returncode is None else run.last_output(producer)
            raise ConfigError(messages.producer_failed(target.path, error))
        if jobs:
            run.delay.shorten_to(traits.lead_s)
        run.clock.warp.is_fast_forwarding = traits.has_long_jobs
        yield run


def new_directory(parent: Path) -> Path:
    """Create a directory for another run. Its name is short, because it holds a socket."""
    return Path(tempfile.mkdtemp(prefix="", dir=parent))


def _add_standby_worker(run: WorkerRun) -> None:
    """Start a worker that imports the check file on an empty storage, and then stops until it is needed."""
    run.target.reset_storage()
    write_sitecustomize(run.launcher.directory, run.target.bootstrap_settings, standby=True)
    worker = run.launcher.spawn_standby_worker()
    run.deployment.wait(RECOVERY_S, lambda: worker.status() in (psutil.STATUS_STOPPED, psutil.STATUS_ZOMBIE))


def _stays_busy(process: psutil.Popen) -> bool:
    for _ in range(BUSY_LOOKS):
        if process.poll() is not None or process_state(process.pid) is not RunState.BUSY:
            return False
        time.sleep(BUSY_LOOK_INTERVAL_S)
    return True
