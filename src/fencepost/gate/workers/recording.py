"""A deployment that adds its own actions to the history of the run."""

import signal
from collections.abc import Callable, Iterable, Sequence
from typing import Any

import psutil

from fencepost.base.host.process_trees import is_alive
from fencepost.deployment.controller import Deployment, PausedWorker, ReachedFailpoint
from fencepost.deployment.launcher import Launcher
from fencepost.gate.workers.records import (
    Disconnected,
    Enqueued,
    Exited,
    HistoryFile,
    OrphansKilled,
    ProcessKilled,
    Producing,
    Prolonged,
    Signaled,
    Started,
)


class RecordingDeployment(Deployment):
    """Records when each worker starts and exits, and each fault."""

    def __init__(self, launcher: Launcher, **options: Any) -> None:
        super().__init__(launcher, **options)
        self.history = HistoryFile(launcher.directory)
        self.shows_producers = False
        """Whether each later producer is an actor of its own, like a worker."""
        self._usual_observer: Callable[[ReachedFailpoint], None] | None = None
        self._running: list[psutil.Popen] = []
        self._has_signaled = False
        self._has_killed_orphans = False

    def start_worker(self, delay_s: float = 0) -> psutil.Popen:
        self._record_exits()
        worker = super().start_worker(delay_s)
        self._running.append(worker)
        self.history.append(Started(self.index_of(worker), delay_s))
        return worker

    def signal_worker(self, worker: psutil.Popen, number: int, orphans: Iterable[psutil.Process] = ()) -> None:
        self._record_signal(worker, number)
        super().signal_worker(worker, number, orphans)

    def signal_process(self, worker: psutil.Popen, number: int, pid: int) -> None:
        self._record_signal(worker, number)
        super().signal_process(worker, number, pid)

    def kill_orphans(self, worker: psutil.Popen, orphans: Sequence[psutil.Process]) -> None:
        self._record_exits()
        if not self._has_killed_orphans and any(is_alive(orphan) for orphan in orphans):
            self._has_killed_orphans = True
            self.history.append(OrphansKilled(self.index_of(worker)))
        super().kill_orphans(worker, orphans)

    def kill_process(self, worker: PausedWorker) -> None:
        self._has_signaled = True
        self.history.append(ProcessKilled(self.index_of(worker.process)))
        super().kill_process(worker)

    def disconnect(self, worker: PausedWorker) -> None:
        self.history.append(Disconnected(self.index_of(worker.process)))
        super().disconnect(worker)

    def prolong_job(self, worker: PausedWorker) -> None:
        self.history.append(Prolonged(self.index_of(worker.process)))
        super().prolong_job(worker)

    def start_producer(self, jobs: Sequence[str]) -> psutil.Popen:
        if self.shows_producers:
            self._record_exits()
            self.history.append(Producing(len(self.launcher.processes), jobs[0]))
            self._running.append(super().start_producer(jobs))
            return self._running[-1]
        for worker in self._running[:1]:  # a history keeps only the records of its actors
            for job in jobs:
                self.history.append(Enqueued(self.index_of(worker), job))
        return super().start_producer(jobs)

    def wait(
        self,
        timeout_s: float,
        until: Callable[[], bool] | None = None,
        observer: Callable[[ReachedFailpoint], None] | None = None,
    ) -> bool:
        in_time = super().wait(timeout_s, until, observer or self._usual_observer)
        self._record_exits()
        return in_time

    def observe(self, observer: Callable[[ReachedFailpoint], None]) -> None:
        """Report all statements from now on, and call this in each wait that has no observer of its own."""
        self.board.reports_statements = True
        self._usual_observer = observer

    def index_of(self, worker: psutil.Popen) -> int:
        """Return the number by which the history refers to this worker."""
        return self.launcher.processes.index(worker)

    def _record_signal(self, worker: psutil.Popen, number: int) -> None:
        self._record_exits()
        # The first signal is the fault, even if only children of the worker are left. A later one is then just cleanup.
        if worker in self._running or not self._has_signaled:
            self._has_signaled = True
            self.history.append(Signaled(self.index_of(worker), signal.Signals(number)))

    def _record_exits(self) -> None:
        for worker in list(self._running):
            status = worker.poll()
            if status is not None:
                self._running.remove(worker)
                self.history.append(Exited(self.index_of(worker), status))
