"""Resumes a worker after its lease has expired. Once its successor has succeeded, the result must be that of a success.

If the stale worker resumes after its successor has finished, it may *overwrite* the result. A guard such as
``WHERE state = 'running'`` prevents that, but not the other order, in which the successor's result is *dropped*::

    worker 1                  worker 2                  the row of the job
    starts the job; paused                              running, attempt 1
                              starts the job; paused    running, attempt 2
    raises, writes; paused                              broken, attempt 2
                              completes, writes         broken, attempt 2

The stale worker's first write may be a harmless one, such as a heartbeat. So if it touches the job at all, the run is
repeated with one more of its writes each time, until it stops writing or starts the job anew.

Invariants
----------
- The storage is read after each statement, because a retry may soon bring the right result back.
- The pause of the successor takes no time out of its lease. Otherwise a correct worker would claim the job again, and
  a correct queue would refuse the successor's result. So the time of day is held from the start of the successor until
  it has had the time to store its result. A worker may be waiting for a time of day, so each hold ends.
- For the same reason, the turn of the stale worker begins a little in the past, and runs up to the time that is held.
  Both workers are suspended when the clock is set back, and neither sees it go backward.
"""

import signal
import time

from fencepost.base.notices import Topic, post
from fencepost.deployment.controller import PausedWorker, ReachedFailpoint
from fencepost.deployment.protocol import WorkerFailpointKind
from fencepost.gate.workers import gaps, messages
from fencepost.gate.workers.facts import Fact, facts_in
from fencepost.gate.workers.failing import NextAttempt
from fencepost.gate.workers.findings import ResultDropped, ResultOverwritten
from fencepost.gate.workers.gaps import Unchecked
from fencepost.gate.workers.records import Overwrote
from fencepost.gate.workers.run import WorkerRun
from fencepost.program.worker_events import await_takeover, wake_until, wake_worker
from fencepost.storage.rows import Rows, StoredRow

STALE_TURN_S = 3  # the time for the stale worker to write; a library may collect its results for a moment
MAX_STALE_WRITES = 3  # such as a heartbeat, the release of the lease, and the new status


def await_successor(run: WorkerRun, stale: PausedWorker) -> PausedWorker | None:
    """Suspend a worker at the start of a job. Return the successor that has started the same job, also suspended.

    If there is one, the clock is held, and the caller must release it.
    """
    delay_s = run.target.config.lease_s + STALE_TURN_S
    run.clock.hold(after_s=delay_s)
    run.clock.release(after_s=run.traits.settle_s)
    with run.clock.fast_forwarding():  # a successor may be blocked by a lock of the stale worker
        successor = await_takeover(run.deployment, stale, delay_s, run.traits.settle_s + run.traits.recovery_s)
    if successor:
        run.clock.hold()
    else:
        run.clock.release()
    return successor


def resume_after_successor(run: WorkerRun, stale: PausedWorker) -> ResultOverwritten | None:
    """Do what ``worker_events.pause_worker`` does, and return the first result that the resumed worker replaces."""
    deployment = run.deployment
    results = run.traits.results
    deployment.signal_worker(stale.process, signal.SIGSTOP)
    rows_at_pause = run.target.rows()
    completions_at_pause = deployment.completions.copy()
    deployment.start_successor(run.target.config.lease_s)
    completed = list(deployment.completions - completions_at_pause)
    if not (completed and results.success):
        wake_worker(deployment, stale)
        return None

    deployment.wait(run.traits.quiet_s)  # the successor may not have acknowledged its last job yet
    stored = run.target.rows() - rows_at_pause
    replacements: list[Rows] = []
    held_job = run.failing.job if run.failing else stale.failpoint.report.job
    job = held_job if held_job in completed else completed[0]

    def compare(_failpoint: ReachedFailpoint) -> None:
        if not replacements and results.is_replaced(stored, rows := run.target.rows() - rows_at_pause):
            replacements.append(rows)
            deployment.history.append(Overwrote(deployment.index_of(stale.process), job))

    deployment.board.reports_statements = True
    wake_worker(deployment, stale)
    deployment.wait(run.traits.quiet_s, lambda: bool(replacements), compare)
    deployment.board.reports_statements = False
    if not replacements:
        return None
    has_failed = run.failing is not None and run.failing.job == job
    is_harmful = has_failed or results.shows_dead_letter(replacements[0] - stored)
    return ResultOverwritten(job, results.change(stored, replacements[0]), is_harmful)


class Takeover:
    """One run with one job, in which the stale worker may make this many writes before its successor continues."""

    def __init__(self, run: WorkerRun, stale_writes: int) -> None:
        self._run = run
        self._stale_writes = stale_writes
        self._writes = 0
        self._has_restarted_job = False
        self._has_taken_job = False
        self._has_completed = False
        self._has_stored_success = False

    @property
    def has_used_all_writes(self) -> bool:
        return self._writes == self._stale_writes

    def resume(self, stale: PausedWorker) -> ResultDropped | None:
        """Let a successor start the job of the stale worker. Then let the stale worker end its attempt first."""
        run = self._run
        deployment = run.deployment
        rows_at_pause = run.target.rows()
        started = time.monotonic()
        successor = await_successor(run, stale)
        if successor is None:
            if not stale.failpoint.failures:  # at a later attempt, a queue may give the job up
                post(Topic.ADVICE, messages.no_takeover(run.target.path))
            wake_worker(deployment, stale)
            return None
        if run.traits.results.held is None:
            gaps.NO_SAMPLE_OF_TAKEOVER.post(run.target.path)
            run.clock.release(after_s=run.traits.quiet_s)
            wake_worker(deployment, stale)
            wake_worker(deployment, successor)
            return None

        held = run.target.rows()
        claimed_rows = {row for row in held - rows_at_pause if row.cells}
        held_facts = run.traits.results.held.intersection(facts_in(held))
        writer = self._give_turn(stale, claimed_rows, held_facts)
        left = run.target.rows()
        self._has_taken_job = not held_facts <= facts_in(left).keys()
        self._has_restarted_job = False
        run.clock.release(after_s=run.traits.quiet_s)
        self._watch(successor)
        if writer:  # it may hold a lock for which the successor waits
            self._watch(writer)
        if self._has_stored_success or not self._has_completed or left == held:
            return None
        if not run.clock.moves_storage and time.monotonic() - started >= run.target.config.lease_s:
            raise Unchecked(gaps.CLOCK_CANNOT_BE_SET)  # nor can it be held, so the successor's lease may have expired
        is_harmful = run.failing is None or run.failing.next_attempt is not NextAttempt.PERHAPS_ENDLESS
        change = run.traits.results.change(held, left)
        return ResultDropped(run.jobs[0], change, is_harmful, writer.failpoint.name if writer else "")

    def _give_turn(
        self, stale: PausedWorker, claimed_rows: set[StoredRow], held_facts: frozenset[Fact]
    ) -> PausedWorker | None:
        """Wake the stale worker, and suspend it again after its last write. Return None if it makes fewer.

        Writes count once one of these rows or facts, which show that the successor holds the job, has gone.
        """
        run = self._run
        deployment = run.deployment
        states = [run.target.rows()]

        def follows_last_write(failpoint: ReachedFailpoint) -> bool:
            self._has_restarted_job |= failpoint.report.kind is WorkerFailpointKind.JOB_START
            rows = run.target.rows()
            has_touched_job = not (claimed_rows <= rows.keys() and held_facts <= facts_in(rows).keys())
            if has_touched_job and rows != states[-1] and not self._has_restarted_job:
                self._writes += 1
            states.append(rows)
            return self.has_used_all_writes

        # If the stale worker renews the successor's lease, as with a heartbeat, that must not end in the past.
        head_start_s = min(STALE_TURN_S, run.target.config.lease_s / 2)
        run.clock.advance(-head_start_s)
        writer = wake_until(deployment, stale, follows_last_write, STALE_TURN_S)
        run.clock.advance(head_start_s)
        if self._writes or run.traits.results.change(states[0], states[-1]):
            deployment.history.append(Overwrote(deployment.index_of(stale.process), run.jobs[0]))
        return writer

    def _watch(self, worker: PausedWorker) -> None:
        """Wake a worker, and wait until a success is stored, or the job starts once more."""
        run = self._run

        def is_decided() -> bool:
            return self._has_stored_success or self._has_restarted_job

        def note(failpoint: ReachedFailpoint) -> None:
            self._has_completed |= failpoint.report.kind is WorkerFailpointKind.JOB_DONE
            if self._has_completed and not is_decided():
                rows = run.target.rows()
                self._has_stored_success = run.traits.results.shows_success(rows, was_taken_away=self._has_taken_job)
                self._has_restarted_job = failpoint.report.kind is WorkerFailpointKind.JOB_START

        run.deployment.board.reports_statements = True
        wake_worker(run.deployment, worker)
        # Wait longer than the sample of a takeover did, so that a result that is merely late does not count as dropped.
        run.deployment.wait(run.traits.settle_s + run.traits.quiet_s, is_decided, note)
        run.deployment.board.reports_statements = False
