"""Runs a worker without any fault, to learn its failpoints, its pace, and how it stores an unfinished job."""

from collections import Counter
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

import psutil

from fencepost.base.errors import ConfigError
from fencepost.deployment.controller import ReachedFailpoint
from fencepost.deployment.protocol import FailpointReport, WorkerFailpointKind, start_label
from fencepost.deployment.statement_labels import is_subscription
from fencepost.gate.workers import messages
from fencepost.gate.workers.events import WorkerEvent
from fencepost.gate.workers.evidence import WorkerEvidence
from fencepost.gate.workers.facts import Fact, facts_in
from fencepost.gate.workers.offers import PAUSED_JOB
from fencepost.gate.workers.pending import StoredWord, words_in
from fencepost.gate.workers.results import Sample
from fencepost.gate.workers.run import FEW_JOBS, QUIET_S, RECOVERY_S, WorkerRun, WorkerTraits, new_directory, start_run
from fencepost.gate.workers.target import WorkerTarget
from fencepost.program.worker_drivers import FETCH_LABEL_PREFIX
from fencepost.program.worker_events import put_until
from fencepost.storage.rows import Rows

LONG_JOBS_S = 4 * 3600  # the most that all jobs may take, by the clock of the worker
LONG_JOBS_BUDGET_S = 15  # and in real time
ACKNOWLEDGMENT_BUDGET_S = 3  # the real time in which to look for an acknowledgment that may never come
# A worker that polls repeats its statements indefinitely, so only the first few failpoints of a label are recorded,
# and after those only the first of each line. For example, the COMMIT of a claim may follow those of many migrations.
MAX_OCCURRENCES_WHILE_WORKING = 12
MAX_OCCURRENCES_WHEN_IDLE = 4
MAX_FETCHES = 5
MAX_ARRIVALS = 4  # of the statements between the last job and the wait for another

UNSEEN_STORAGE = "its storage"
"""The part that stands for the writes that are not intercepted, such as those to files. Its checks are skipped."""
EVENTS_OF_UNSEEN_STORAGE = frozenset({WorkerEvent.KILLED, WorkerEvent.STOPPED})


@dataclass(frozen=True)
class BaselineFailpoint:
    """A failpoint that the worker reaches when nothing goes wrong."""

    name: str
    kind: WorkerFailpointKind
    events: frozenset[WorkerEvent]
    """The events that are worth trying here by default."""
    precedes_jobs: bool
    """Whether all rows that ``put`` wrote are still unchanged at this failpoint."""
    code: Code
    follows_delay: bool = False
    is_fetch: bool = False
    """Whether it follows a read by which the worker looks for its first job. Such a read can go stale."""
    is_in_job_process: bool = False
    """Whether it is in a process that runs jobs, and that is not the main process of the worker."""


class Code(NamedTuple):
    """Identifies the lines that send a statement, in any run."""

    label: str
    stack_id: int

    @classmethod
    def of(cls, report: FailpointReport) -> Code:
        return cls(report.label, report.stack_id)


@dataclass(frozen=True)
class WorkerBaseline:
    """What a run without faults shows about a worker. It can be pickled."""

    failpoints: tuple[BaselineFailpoint, ...]
    """The failpoints, in the order in which to check them."""
    traits: WorkerTraits
    first_job: str
    """The job that the worker starts first."""
    code: frozenset[Code]
    """The code that runs when nothing goes wrong."""
    sample: Sample
    unread_files: frozenset[str]
    """See ``WorkerTarget.unread``."""
    can_set_clock: bool
    """Whether the clocks of all servers follow those of the workers."""
    duplicate: WorkerEvidence | None = None
    """The evidence for a job that has completed more than once."""
    arrivals: tuple[str, ...] = ()
    """The names of the failpoints at which to enqueue another job."""
    failpoints_of_put: tuple[str, ...] = ()
    """The names of the failpoints at which to pause a producer."""
    may_take_over: bool = True
    """False once the sample of a takeover has failed. The trials that wait for one would only repeat that run."""
    only_listens: bool = False
    """Whether jobs complete only if they arrive while the worker is idle. Nothing else is known about such a worker."""

    @property
    def first_start(self) -> str:
        """The name of the failpoint at the start of ``first_job``."""
        label = start_label(self.first_job)
        return next((each.name for each in self.failpoints if each.code.label == label), f"{label} #1")

    @property
    def fetches(self) -> list[str]:
        """The names of the failpoints at which a read may go stale."""
        return [failpoint.name for failpoint in self.failpoints if failpoint.is_fetch]

    @property
    def in_job_process(self) -> list[str]:
        """The names of the failpoints at which a job's process can die alone."""
        return [failpoint.name for failpoint in self.failpoints if failpoint.is_in_job_process]

    @property
    def has_statements(self) -> bool:
        """Whether any statement was intercepted. Moving or deleting a file counts as one."""
        return any(failpoint.kind is WorkerFailpointKind.STATEMENT for failpoint in self.failpoints)

    @property
    def sees_storage(self) -> bool:
        """Whether statements were intercepted, and the worker keeps no other files."""
        return self.has_statements and not self.unread_files

    def parts(self, event: WorkerEvent) -> list[str]:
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


def observe_baseline(target: WorkerTarget, directory: Path, *, import_sets_up: bool = False) -> WorkerBaseline:
    """Let one worker run its jobs without any fault. Raise ``ConfigError`` unless they complete.

    ``directory`` is an unused scratch directory. For ``import_sets_up``, see ``WorkerTraits``. Only trying can tell
    whether it is needed, so after a failure the caller should try again with it, in a new directory. If the second
    attempt fails as well, the first error is the one to report.
    """
    try:
        return _observe_baseline(target, directory, WorkerTraits(import_sets_up))
    except ConfigError:
        target.require_logins()  # that would be the cause
        raise


def observe_choice(target: WorkerTarget, usual: WorkerBaseline, directory: Path) -> WorkerBaseline:
    """Like ``observe_baseline``, for a target whose jobs get other values than those of the ``usual`` baseline."""
    has_lead = any(value.delay_s for value in target.values.chosen) and usual.can_set_clock
    traits = WorkerTraits(usual.traits.import_sets_up, lead_s=usual.traits.settle_s if has_lead else 0)
    try:
        baseline = _observe_baseline(target, new_directory(directory), traits)
    except _NothingDue:
        baseline = _observe_baseline(target, new_directory(directory), replace(traits, lead_s=0))
    # That time has begun at the end of the delay, so it lacks the worker's startup.
    usual_s = baseline.traits.usual_s + (usual.traits.usual_s if baseline.traits.lead_s else 0)
    return replace(baseline, traits=replace(baseline.traits, usual_s=usual_s), may_take_over=False)


class _NothingDue(Exception):
    """The worker has exited because no job was due. Whoever starts such workers starts another."""


def _observe_baseline(target: WorkerTarget, directory: Path, traits: WorkerTraits) -> WorkerBaseline:
    with start_run(target, directory, FEW_JOBS, target.config.guarantee_without_fault, traits) as run:
        deployment = run.deployment
        recorder = _Recorder(run)
        deployment.board.reports_statements = True
        started = run.clock.poll()
        worker = deployment.start_worker()

        def has_exited() -> bool:
            return worker.poll() is not None

        def is_over() -> bool:
            return not run.incomplete_job() or has_exited()

        with run.delay.phases(traits.lead_s) as phases:
            if phases:
                deployment.wait(phases.lead_s, has_exited, recorder.record)
                if worker.poll() == 0:
                    raise _NothingDue
                deployment.end_delay(worker, phases, recorder.record)
                started = run.clock.poll()
        if not deployment.wait(RECOVERY_S, is_over, recorder.record) and not run.duplicated_job():
            run.wait_for_long(is_over, LONG_JOBS_S, LONG_JOBS_BUDGET_S, recorder.record)
        usual_s = run.clock.poll() - started
        deployment.wait(QUIET_S, has_exited, recorder.record)  # let the worker acknowledge its last job
        _require_completion(run, worker)
        if not has_exited() and not run.duplicated_job():
            usual_s += _wait_for_rest_of_job(run, recorder)
        repeated = run.repeated_job()
        duplicate = run.evidence(repeated, fault=None) if repeated else None
        final_rows = target.rows()
        first_job = next(iter(deployment.starts))
        unread_files = target.unread(recorder.files)
        failpoints_of_put = () if traits.import_sets_up else _observe_put(run, may_write_files=bool(unread_files))

    # Libraries tend to lose a job just after taking it, so check the failpoints of the worker's startup last.
    failpoints = sorted(recorder.finished_failpoints(worker.pid), key=recorder.is_startup)
    pending_words = frozenset(recorder.words_of_jobs() - words_in(final_rows))
    return WorkerBaseline(
        failpoints=tuple(failpoints),
        traits=replace(traits, usual_s=usual_s, pending_words=pending_words),
        first_job=first_job,
        code=frozenset(recorder.code),
        sample=Sample(facts_in(final_rows), recorder.facts_seen()),
        unread_files=unread_files,
        can_set_clock=run.clock.moves_storage,
        duplicate=duplicate,
        arrivals=recorder.arrivals(),
        failpoints_of_put=failpoints_of_put,
    )


def observe_listener(target: WorkerTarget, directory: Path) -> WorkerBaseline:
    """Like ``observe_baseline``, for a worker that has failed there: enqueue each job while the worker is idle."""
    traits = WorkerTraits(usual_s=RECOVERY_S)
    with start_run(target, directory, (), target.config.guarantee_without_fault, traits) as run:
        deployment = run.deployment
        [worker] = run.start_idle_workers(1)
        for job in FEW_JOBS:
            if worker.poll() is not None or not _completes_when_enqueued(run, job):
                raise ConfigError(
                    messages.baseline_misses_job(target.path, job, worker.poll(), run.last_output(worker))
                )
        return WorkerBaseline(
            failpoints=(),
            traits=traits,
            first_job=next(iter(deployment.starts)),
            code=frozenset(),
            sample=Sample(facts_in(target.rows())),
            unread_files=frozenset(),
            can_set_clock=run.clock.moves_storage,
            only_listens=True,
        )


def _observe_put(run: WorkerRun, *, may_write_files: bool) -> tuple[str, ...]:
    """Enqueue one more job. Return the first failpoint of each statement at which a pause can make a difference."""
    failpoints: list[ReachedFailpoint] = []

    def note(reached: ReachedFailpoint) -> bool:
        failpoints.append(reached)
        return False

    put_until(run.deployment, PAUSED_JOB, note)
    names: dict[Code, str] = {}
    for reached in failpoints if may_write_files else failpoints[:-1]:  # after its last write, put() is as good as done
        if not (reached.report.is_implicit or reached.report.label.upper().startswith(("CREATE", "PRAGMA"))):
            names.setdefault(Code.of(reached.report), reached.name)
    return tuple(names.values())


def _completes_when_enqueued(run: WorkerRun, job: str) -> bool:
    deployment = run.deployment
    return deployment.put_more(job) and deployment.wait(RECOVERY_S, lambda: deployment.completions[job] > 0)


def _require_completion(run: WorkerRun, worker: psutil.Popen) -> None:
    job = run.incomplete_job()
    if job is None or run.duplicated_job():  # the latter is a finding
        return
    if repeated := run.repeated_job():
        raise ConfigError(messages.baseline_duplicates_job(run.target.path, repeated.job, repeated.times))
    raise ConfigError(messages.baseline_misses_job(run.target.path, job, worker.poll(), run.last_output(worker)))


def _wait_for_rest_of_job(run: WorkerRun, recorder: _Recorder) -> float:
    """Wait for a last job that may still be running after its effect. Return the time that it needed for that."""
    rows = run.target.rows()
    started = run.clock.poll()
    if (rest_s := recorder.expected_rest_of_job_s()) > 0:  # the jobs run one after the other
        run.wait_for_long(lambda: False, rest_s + QUIET_S, LONG_JOBS_BUDGET_S, recorder.record)
        is_acknowledged = run.target.rows() != rows
    elif rows and rows == recorder.rows_at_last_effect:

        def has_changed() -> bool:  # in more than a number, which may be the time of a heartbeat
            now = run.target.rows()
            return now.total() != rows.total() or words_in(now) != words_in(rows)

        is_acknowledged = run.wait_for_long(has_changed, LONG_JOBS_S, ACKNOWLEDGMENT_BUDGET_S, recorder.record)
    else:
        return 0
    return run.clock.poll() - started + QUIET_S if is_acknowledged else 0  # otherwise, the worker was only idle


def _may_read(label: str) -> bool:
    return not label.upper().startswith(("BEGIN", "CREATE", "PRAGMA"))


def _is_answer_to_select(label: str) -> bool:
    return label.upper().startswith(f"{FETCH_LABEL_PREFIX}SELECT".upper())


class _StorageState(NamedTuple):
    first_seen_at: float  # on the warped clock, which is what ``time.monotonic`` returns in a worker
    rows: Rows


class _Recorder:
    """Records the failpoints of a worker. It reads the storage at each one, to find out which follow a write."""

    def __init__(self, run: WorkerRun) -> None:
        self.failpoints: list[BaselineFailpoint] = []
        self.code: Counter[Code] = Counter()
        self.rows_at_last_effect = Rows()
        self.files = run.target.files()
        self._startup: dict[str, Code] = {}  # the failpoints before the first job
        self._startup_code: set[Code] = set()  # the code that has not run since
        # The first failpoint of each read before the first job, and again after the end of a delay
        self._early_reads: dict[tuple[Code, bool], BaselineFailpoint] = {}
        self._run = run
        self._rows_of_put = run.target.rows()
        self._states = [_StorageState(first_seen_at=0, rows=self._rows_of_put)]
        self._first_state_with_job: int | None = None  # the index in ``_states`` of the first change to a job
        self._completion_times: list[float] = []
        self._pids: dict[str, int] = {}  # by failpoint
        self._job_pids: set[int] = set()
        self._subscriptions: dict[Code, str] = {}
        self._last_start = ""
        self._after_last_job: dict[Code, str] = {}  # the first failpoint of each statement since then

    def record(self, reached: ReachedFailpoint) -> None:
        """Record a failpoint at which the worker is waiting."""
        self._note_code(reached)
        self._note_arrival(reached)
        self._pids[reached.name] = reached.report.pid
        if reached.report.job:
            self._job_pids.add(reached.report.pid)
        if reached.report.kind is WorkerFailpointKind.JOB_DONE:
            self._completion_times.append(self._run.clock.poll())
            self.rows_at_last_effect = self._run.target.rows()
        limit = MAX_OCCURRENCES_WHILE_WORKING if self._run.incomplete_job() else MAX_OCCURRENCES_WHEN_IDLE
        is_first_of_its_line = self.code[Code.of(reached.report)] == 1
        if reached.occurrence > limit and not is_first_of_its_line:
            return
        self.files |= self._run.target.files()
        rows = self._run.target.rows()
        if rows != self._states[-1].rows:
            self._states.append(_StorageState(self._run.clock.warp.monotonic(), rows))

        kind = reached.report.kind
        precedes_jobs = self._rows_of_put <= rows
        has_job = kind is not WorkerFailpointKind.STATEMENT or not precedes_jobs
        if has_job and self._first_state_with_job is None and len(self._states) > 1:
            self._first_state_with_job = len(self._states) - 1
        code = Code.of(reached.report)
        events = self._events_worth_trying(reached)
        self.failpoints.append(
            BaselineFailpoint(reached.name, kind, events, precedes_jobs, code, reached.follows_delay)
        )
        if not (self._run.deployment.starts or reached.report.is_implicit or self._follows_write(reached.report)):
            self._early_reads.setdefault((code, reached.follows_delay), self.failpoints[-1])

    def finished_failpoints(self, main_pid: int) -> list[BaselineFailpoint]:
        """Return the failpoints, with what only the whole run shows about each."""
        job_pids = self._job_pids - {main_pid}
        return [
            replace(failpoint, is_in_job_process=self._pids[failpoint.name] in job_pids)
            for failpoint in self._failpoints_with_fetches()
        ]

    def arrivals(self) -> tuple[str, ...]:
        """Return the failpoints at which the worker changes from one way of finding a job to another.

        The likeliest is the fetch that finds no job. That is probably a late statement, and has run before any job.
        """
        before_jobs = set(self._startup.values())
        latest_first = list(reversed(self._after_last_job))
        likeliest = sorted(latest_first, key=lambda code: code not in before_jobs)
        names = [self._after_last_job[code] for code in likeliest[:MAX_ARRIVALS]]
        return tuple(dict.fromkeys([*names, *self._subscriptions.values(), self._last_start]))

    def _failpoints_with_fetches(self) -> list[BaselineFailpoint]:
        """Return the failpoints, with a pause after each fetch. Unlike a read of the startup, a fetch is repeated."""
        repeated = [read for read in self._early_reads.values() if self.code[read.code] > 1]
        if self._run.traits.lead_s and all(each.precedes_jobs for each in self.failpoints if not each.follows_delay):
            repeated = [read for read in repeated if read.follows_delay]  # the earlier ones have found nothing
        # SQLite holds a read lock until the rows of a SELECT are fetched. A worker that is paused earlier blocks all
        # writers, so its read cannot go stale. Therefore use the failpoint after the fetch, if there is one.
        labels = [read.code.label for read in repeated]
        answered = {label.removeprefix(FETCH_LABEL_PREFIX) for label in labels if _is_answer_to_select(label)}
        reads = [read for read in repeated if _may_read(read.code.label) and read.code.label not in answered]
        # The read of a scheduler may come long before that of the job, so all those after a delay count.
        fetches = [read for read in reads if read.follows_delay or read in reads[-MAX_FETCHES:]]
        return [
            replace(failpoint, events=failpoint.events | {WorkerEvent.HELD_UP}, is_fetch=True)
            if failpoint in fetches
            else failpoint
            for failpoint in self.failpoints
        ]

    def is_startup(self, failpoint: BaselineFailpoint) -> bool:
        """Return whether a failpoint comes before any job is touched, or in code that runs only before the first."""
        return failpoint.precedes_jobs or self._startup.get(failpoint.name) in self._startup_code

    def expected_rest_of_job_s(self) -> float:
        """Return how much longer the last job runs if it takes as long as the one before it. This may be negative."""
        if len(self._completion_times) < 2:
            return 0
        *_, previous, last = self._completion_times
        return last + (last - previous) - self._run.clock.poll()

    def words_of_jobs(self) -> set[StoredWord]:
        """Return all words that were stored about jobs, except those that came and went during the worker's startup."""
        words = words_in(self._rows_of_put)
        for state in self._states[self._first_state_with_job :]:
            words |= words_in(state.rows)
        return words

    def facts_seen(self) -> frozenset[Fact]:
        return frozenset(fact for state in self._states for fact in facts_in(state.rows))

    def _note_code(self, reached: ReachedFailpoint) -> None:
        code = Code.of(reached.report)
        self.code[code] += 1
        if self._run.deployment.starts:
            self._startup_code.discard(code)
        else:
            self._startup[reached.name] = code
            self._startup_code.add(code)

    def _note_arrival(self, reached: ReachedFailpoint) -> None:
        report = reached.report
        if report.kind is WorkerFailpointKind.JOB_START:
            self._last_start = reached.name
            self._after_last_job.clear()
        elif is_subscription(report.label):
            self._subscriptions.setdefault(Code.of(report), reached.name)
        elif report.kind is WorkerFailpointKind.STATEMENT and not report.is_implicit:
            self._after_last_job.setdefault(Code.of(report), reached.name)

    def _events_worth_trying(self, reached: ReachedFailpoint) -> frozenset[WorkerEvent]:
        if reached.report.is_implicit:  # it changes nothing, and the worker's code cannot act on its result
            return frozenset()
        if self._follows_write(reached.report):
            events = set(WorkerEvent) - {WorkerEvent.ENQUEUED}  # see ``arrivals``
        elif reached.occurrence == 1:
            # A kill after a read leaves the same storage as an earlier kill. But a worker that survives may act on
            # what it read, so try only events that the worker survives.
            events = {WorkerEvent.STOPPED, WorkerEvent.LIMITED}
            if _is_answer_to_select(reached.report.label):
                events.clear()  # they are already tried at the failpoint of the SELECT itself
            if self._run.target.config.guarantees[WorkerEvent.HELD_UP].forbids_duplicates:
                events.add(WorkerEvent.HELD_UP)  # any stale read may make the worker repeat a job
            if is_subscription(reached.report.label):
                events.add(WorkerEvent.UNANSWERED)  # the thread that listens may not survive it
        else:
            events = set()
        # One slow job is enough, and each takes many seconds.
        has_slow_job = any(WorkerEvent.SLOW in failpoint.events for failpoint in self.failpoints)
        if has_slow_job or self._run.target.config.accepts_slow_duplicates:
            events.discard(WorkerEvent.SLOW)
        has_server = bool(self._run.target.servers)
        return frozenset(event for event in events if event.applies_to(reached.report, has_server=has_server))

    def _follows_write(self, report: FailpointReport) -> bool:
        if report.sent_at is None:  # the failpoint of a job, whose effect counts as a write
            return True
        # The failpoint of another thread may be the first to see this statement's write. So count any change that
        # was first seen after the statement was sent.
        return self._states[-1].first_seen_at > report.sent_at
