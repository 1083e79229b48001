"""Resumes a stale worker while its successor holds the job. ``stale_writes`` has the order in which it comes later.

A guard such as ``WHERE state = 'running'`` stops a stale worker only once its successor has finished. Until then, the
job is running again, so the stale write succeeds, and the guard stops the successor instead::

    worker 1                  worker 2                  the rows of the job
    starts the job; paused                              running, attempt 1
                              starts the job; paused    running, attempt 2
    raises, writes; paused                              broken, attempt 2     a row has changed
                              completes, writes         broken, attempt 2     no row has changed

The successor's result is *dropped* if both of the last two lines hold. Neither is enough: a correct worker may close
the record of its own attempt, and an acknowledgment without any guard repairs what the stale worker has done.

The stale worker's first write may be a harmless one, such as a heartbeat. So if it writes at all, the run is repeated
with one more of its writes each time, until it stops writing or starts the job anew.

Invariants
----------
- Only one worker runs at a time, so each change has a known author.
- The turn of the stale worker takes no time out of the successor's lease, or a correct worker would claim the job
  again. So the clock is set back before that turn. Both workers are suspended then, and neither sees it go backward.
- The run has one job, so its rows can be found even if its payload is opaque.
"""

from fencepost.deployment.controller import PausedWorker, ReachedFailpoint
from fencepost.deployment.protocol import WorkerFailpointKind
from fencepost.gate.workers.failing import NextAttempt
from fencepost.gate.workers.findings import ResultDropped
from fencepost.gate.workers.pending import Rows, StoredWord, rows_about, words_in, words_to_show
from fencepost.gate.workers.records import Overwrote
from fencepost.gate.workers.run import WorkerRun
from fencepost.program.worker_events import await_takeover, wake_until, wake_worker

STALE_TURN_S = 3  # the time for the stale worker to write; a library may collect its results for a moment
MAX_STALE_WRITES = 3  # such as a heartbeat, the release of the lease, and the new status


class Takeover:
    """One run, in which the stale worker may make this many writes before its successor continues."""

    def __init__(self, run: WorkerRun, stale_writes: int) -> None:
        self._run = run
        self._writes_left = stale_writes
        self._held: Rows = frozenset()
        self._last_rows: Rows = frozenset()
        self._has_restarted_job = False

    @property
    def has_used_all_writes(self) -> bool:
        return self._writes_left == 0

    def resume(self, stale: PausedWorker) -> ResultDropped | None:
        """Let a successor start the job of the stale worker. Then let the stale worker end its attempt first."""
        run = self._run
        deployment = run.deployment
        delay_s = run.target.config.lease_s + STALE_TURN_S
        successor = await_takeover(deployment, stale, delay_s, run.traits.settle_s + run.traits.recovery_s)
        if successor is None:  # a queue may give up a job whose lease has expired
            wake_worker(deployment, stale)
            return None

        self._held = self._last_rows = _rows(run)
        run.clock.advance(-STALE_TURN_S)
        started = run.clock.poll()
        writer = wake_until(deployment, stale, self._follows_last_write, STALE_TURN_S)
        run.clock.advance(max(0, STALE_TURN_S - (run.clock.poll() - started)))
        if writer is None:
            wake_worker(deployment, successor)
            return None

        deployment.history.append(Overwrote(deployment.index_of(stale.process), run.jobs[0]))
        left = _rows(run)
        is_dropped = _completes_in_vain(run, successor, self._held, left)
        wake_worker(deployment, writer)
        return _judge(run, self._held, left, writer.failpoint) if is_dropped else None

    def _follows_last_write(self, failpoint: ReachedFailpoint) -> bool:
        """Count the write that precedes a failpoint, if any. Return whether the stale worker must now be paused."""
        self._has_restarted_job |= failpoint.report.kind is WorkerFailpointKind.JOB_START
        rows = _rows(self._run)
        has_touched_job = not self._held <= rows  # any worker may add a row, as to a log
        if has_touched_job and rows != self._last_rows and not self._has_restarted_job:
            self._writes_left -= 1
        self._last_rows = rows
        return self.has_used_all_writes


def _rows(run: WorkerRun) -> Rows:
    return rows_about(run.jobs[0], run.target.rows(), run.traits.job_tables)


def _completes_in_vain(run: WorkerRun, successor: PausedWorker, held: Rows, left: Rows) -> bool:
    """Resume the successor. Return whether it completes the job, but stores no result in the rows ``left``.

    If the stale worker has scheduled a retry, the successor may claim that at once. Its claim changes the rows too, but
    unlike a result such as "done", it has only the words that ``held`` had.
    """
    deployment = run.deployment
    steps: list[WorkerFailpointKind] = []  # from the completion up to the next start
    new_words: set[StoredWord] = set()

    def note(failpoint: ReachedFailpoint) -> None:
        kind = failpoint.report.kind
        if (steps or kind is WorkerFailpointKind.JOB_DONE) and WorkerFailpointKind.JOB_START not in steps:
            steps.append(kind)
            new_words.update(words_in(_rows(run)) - words_in(held | left))

    deployment.board.reports_statements = True
    wake_worker(deployment, successor)
    deployment.wait(run.traits.settle_s, lambda: bool(new_words) or WorkerFailpointKind.JOB_START in steps, note)
    deployment.board.reports_statements = False
    if WorkerFailpointKind.JOB_START in steps:
        return not new_words
    return _rows(run) == left and WorkerFailpointKind.STATEMENT in steps  # a lock of the paused worker could block it


def _judge(run: WorkerRun, held: Rows, left: Rows, write: ReachedFailpoint) -> ResultDropped | None:
    """Decide what it means that the stale worker has turned the rows ``held`` into ``left``, and that these stay."""
    next_attempt = run.failing.next_attempt if run.failing else None
    is_dead_letter = next_attempt is NextAttempt.NONE and bool(left - held)
    if not (run.traits.keeps_results or is_dead_letter):  # a mere broker has delivered the job, and owes nothing else
        return None
    return ResultDropped(
        run.jobs[0],
        lost_words=words_to_show(words_in(held) - words_in(left), run.traits.pending_words),
        new_words=words_to_show(words_in(left) - words_in(held), run.traits.pending_words),
        is_harmful=next_attempt in (NextAttempt.NONE, NextAttempt.LIMITED),
        failpoint=write.name,
    )
