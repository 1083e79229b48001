"""Runs a worker without any fault, to learn its failpoints, its pace, and how it stores an unfinished job."""

from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import psutil

from fencepost.errors import ConfigError
from fencepost.program.deployment import ReachedFailpoint
from fencepost.program.worker_protocol import FailpointReport, WorkerFailpointKind
from fencepost.workers import messages
from fencepost.workers.config import Promise
from fencepost.workers.events import Event
from fencepost.workers.findings import JobLost, Problem
from fencepost.workers.pending import Rows, StoredWord, words_in
from fencepost.workers.run import FEW_JOBS, PATIENCE_S, QUIET_S, Run, WorkerTraits, start_run
from fencepost.workers.target import WorkerTarget

BASELINE_TIMEOUT_S = 2 * PATIENCE_S
# A worker that polls repeats its statements without end, so only the first few failpoints of a label are recorded.
MAX_OCCURRENCES_WHILE_WORKING = 12
MAX_OCCURRENCES_WHEN_IDLE = 4

UNSEEN_STORAGE = "its storage"
"""The part that stands for all statements of a worker whose driver is not intercepted. Its checks are skipped."""
EVENTS_OF_UNSEEN_STORAGE = frozenset({Event.KILLED, Event.STOPPED})


@dataclass(frozen=True)
class Failpoint:
    """A failpoint that the worker reaches when nothing goes wrong."""

    name: str
    kind: WorkerFailpointKind
    events: frozenset[Event]
    """The events that are worth trying here by default."""
    precedes_jobs: bool
    """The worker has not changed any row that ``put`` has written."""


@dataclass(frozen=True)
class Baseline:
    """What a run without faults has shown. It can be pickled."""

    failpoints: tuple[Failpoint, ...]
    """In the order in which to try them."""
    traits: WorkerTraits

    @property
    def sees_storage(self) -> bool:
        """Whether any statement was intercepted."""
        return any(failpoint.kind is WorkerFailpointKind.STATEMENT for failpoint in self.failpoints)

    def parts(self, event: Event) -> list[str]:
        """Return the parts that the technique of this event checks by default."""
        parts = [failpoint.name for failpoint in self.failpoints if event in failpoint.events]
        if not self.sees_storage and event in EVENTS_OF_UNSEEN_STORAGE:
            parts.append(UNSEEN_STORAGE)
        return parts

    def all_parts(self) -> list[str]:
        """Return the parts that a user may name, with any event."""
        parts = [failpoint.name for failpoint in self.failpoints]
        if not self.sees_storage:
            parts.append(UNSEEN_STORAGE)
        return parts


def observe_baseline(target: WorkerTarget, directory: Path, *, import_sets_up: bool = False) -> Baseline:
    """Let one worker do its jobs without any fault. Raise ``ConfigError`` unless it does each exactly once.

    ``directory`` is an unused scratch directory. After a failure, try again with ``import_sets_up`` in another one, and
    report the first error if that fails as well. Only such a second attempt can tell that ``import_sets_up`` is needed.
    """
    with start_run(target, directory, FEW_JOBS, Promise.EXACTLY_ONCE, WorkerTraits(import_sets_up)) as run:
        deployment = run.deployment
        recorder = _Recorder(run)
        deployment.board.reports_statements = True
        started = run.clock.now()
        worker = run.launcher.start_worker()

        def has_exited() -> bool:
            return worker.poll() is not None

        deployment.wait(BASELINE_TIMEOUT_S, lambda: not run.undone_job() or has_exited(), recorder.record)
        usual_s = run.clock.now() - started
        deployment.wait(QUIET_S, has_exited, recorder.record)  # it has yet to acknowledge its last job
        _require_each_job_once(run, worker)
        pending_words = recorder.words_of_jobs() - words_in(target.rows())

    # Packages tend to lose a job just after taking it, so those failpoints come before the ones of the startup.
    failpoints = sorted(recorder.failpoints, key=lambda failpoint: failpoint.precedes_jobs)
    return Baseline(tuple(failpoints), WorkerTraits(import_sets_up, usual_s, frozenset(pending_words)))


def _require_each_job_once(run: Run, worker: psutil.Popen) -> None:
    problem: Problem | None = run.repeated_job()
    if problem is None and (job := run.undone_job()):
        problem = JobLost(job)
    if problem:
        raise ConfigError(messages.baseline_failed(problem, worker.poll(), run.last_output(worker)))


class _StorageState(NamedTuple):
    first_seen_at: float  # on the warped clock, which is the ``time.monotonic`` of the workers
    rows: Rows


class _Recorder:
    """Reads the storage at each failpoint, to find out whether the worker has just written something."""

    def __init__(self, run: Run) -> None:
        self.failpoints: list[Failpoint] = []
        self._run = run
        self._rows_of_put = run.target.rows()
        self._states = [_StorageState(0, self._rows_of_put)]
        self._first_state_with_job: int | None = None  # the index of the first change that concerns a job

    def record(self, reached: ReachedFailpoint) -> None:
        """Record a failpoint at which the worker is waiting."""
        limit = MAX_OCCURRENCES_WHILE_WORKING if self._run.undone_job() else MAX_OCCURRENCES_WHEN_IDLE
        if reached.occurrence > limit:
            return
        rows = self._run.target.rows()
        if rows != self._states[-1].rows:
            self._states.append(_StorageState(self._run.clock.warp.monotonic(), rows))

        kind = reached.report.kind
        precedes_jobs = self._rows_of_put <= rows
        has_job = kind is not WorkerFailpointKind.STATEMENT or not precedes_jobs
        if has_job and self._first_state_with_job is None and len(self._states) > 1:
            self._first_state_with_job = len(self._states) - 1
        self.failpoints.append(Failpoint(reached.name, kind, self._events_worth_trying(reached), precedes_jobs))

    def words_of_jobs(self) -> set[StoredWord]:
        """Return all that was stored about jobs. What came and went while the worker was starting is left out."""
        words = words_in(self._rows_of_put)
        for state in self._states[self._first_state_with_job :]:
            words |= words_in(state.rows)
        return words

    def _events_worth_trying(self, reached: ReachedFailpoint) -> frozenset[Event]:
        if self._follows_write(reached.report):
            events = set(Event)
        elif reached.occurrence == 1:
            # A dead worker leaves only what it has written, but one that lives on may act on what it has read.
            events = {Event.STOPPED, Event.LIMITED}
            if self._run.target.config.promises[Event.HELD_UP].forbids_repeats:
                events.add(Event.HELD_UP)  # a stale read can only make it repeat a job
        else:
            events = set()
        has_server = self._run.target.has_server
        return frozenset(event for event in events if event.applies_to(reached.report, has_server=has_server))

    def _follows_write(self, report: FailpointReport) -> bool:
        if report.sent_at is None:  # the failpoint of a job, whose effect counts as a write
            return True
        # The change may have been noticed at the failpoint of another thread, while this statement was under way.
        return self._states[-1].first_seen_at > report.sent_at
