"""Finds a worker that resumes after its lease has expired, and overwrites the result of its successor.

The schema is unknown, so the *result* of a job is any row that names the job, that was written during the pause, and
that does not look unfinished. Once the successor has settled, only the resumed worker has a reason to change it.
"""

import signal

from fencepost.deployment.controller import PausedWorker
from fencepost.gate.workers.findings import ResultOverwritten
from fencepost.gate.workers.pending import Rows, rows_naming, words_in, words_to_show
from fencepost.gate.workers.records import Overwrote
from fencepost.gate.workers.run import QUIET_S, WorkerRun
from fencepost.program.worker_events import wake_worker


def pause_and_watch(run: WorkerRun, worker: PausedWorker) -> ResultOverwritten | None:
    """Do what ``worker_events.pause_worker`` does, and return the first result that the resumed worker changes."""
    deployment = run.deployment
    deployment.signal_worker(worker.process, signal.SIGSTOP)
    watch = _Watch(run, worker)
    deployment.start_successor(run.target.config.lease_s)
    has_results = watch.note_results()
    wake_worker(deployment, worker)
    if has_results:
        watch.until_settled()
    deployment.settle()
    return watch.overwritten


class _Watch:
    """Compares the storage with what it held when the worker was paused, and when it was resumed."""

    def __init__(self, run: WorkerRun, worker: PausedWorker) -> None:
        self.overwritten: ResultOverwritten | None = None
        self._run = run
        self._worker = worker
        self._rows_at_pause = run.target.rows()
        self._completions_at_pause = run.completions()
        self._results: dict[str, Rows] = {}
        # A job that is slow may go on for long after its effect.
        self._quiet_s = run.traits.settle_s if run.traits.has_long_jobs else QUIET_S

    def note_results(self) -> bool:
        """Note the results of the jobs that have completed during the pause, and return whether there are any."""
        if self._read_results():
            self._run.deployment.wait(self._quiet_s)  # the successor may not have acknowledged its last job yet
            self._results = self._read_results()
        self._run.deployment.board.reports_statements = bool(self._results)
        return bool(self._results)

    def until_settled(self) -> None:
        """Look at the storage after each statement, because a retry may soon bring the same result back."""
        deployment = self._run.deployment
        deployment.wait(self._quiet_s, lambda: self.overwritten is not None, lambda _failpoint: self._compare())
        deployment.board.reports_statements = False

    def _read_results(self) -> dict[str, Rows]:
        written = self._run.target.rows() - self._rows_at_pause
        completed = [job for job, times in self._run.completions().items() if times > self._completions_at_pause[job]]
        results = {job: rows_naming(job, written) for job in completed}
        return {job: rows for job, rows in results.items() if rows}

    def _compare(self) -> None:
        run = self._run
        rows = run.target.rows()
        if self.overwritten or not rows:  # no rows can be read while a table is locked
            return
        for job, result in self._results.items():
            now = rows_naming(job, rows)
            # A result that is deleted may have been cleaned up, and one that looks unfinished was none yet.
            if result <= rows or now <= result or words_in(result) & run.traits.pending_words:
                continue
            lost_words = words_in(result - rows) - words_in(now)
            new_words = words_in(now) - words_in(result)
            self.overwritten = ResultOverwritten(
                job,
                lost_words=tuple(sorted(stored.word for stored in lost_words)),
                new_words=words_to_show(new_words, run.traits.pending_words),
                is_harmful=run.failing is not None and run.failing.job == job,
            )
            run.deployment.history.append(Overwrote(run.deployment.index_of(self._worker.process), job))
            return
