"""Runs real workers, serves their failpoint reports, and pauses the first worker at a chosen failpoint.

A *deployment* is the set of worker processes of one run. A *successor* is any worker that starts after the first.
"""

import contextlib
import os
import select
import signal
import socket
import time
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import NamedTuple, Self

import psutil

from fencepost.base.host.process_trees import descendants_of, signal_process_tree
from fencepost.deployment.launcher import Launcher
from fencepost.deployment.protocol import (
    DEPLOYMENT_SOCKET,
    MAX_DATAGRAM_BYTES,
    Board,
    FailpointReport,
    FailpointResponse,
    WorkerFailpointKind,
)

STARTUP_TIMEOUT_S = 20  # enough to import a large framework on a busy machine
DEFAULT_SETTLE_S = 6  # a correct worker may look for abandoned jobs only every few seconds
DEPLOYMENT_POLL_S = 0.05
JOB_DURATION_S = 0.3  # a real job takes time, during which the worker's other threads and processes continue
LULL_S = 0.02  # a worker that sends no statement for this long is taken to be between two rounds of polling
MAX_LULL_ATTEMPTS = 25


class ReachedFailpoint(NamedTuple):
    """A failpoint at which a thread of a worker is waiting."""

    report: FailpointReport
    # Counts the reports with this label from 1, across all threads of all workers, since the last failure.
    occurrence: int
    sender: bytes
    failures: int = 0  # how many attempts at a job have failed before
    is_doomed: bool = False  # whether this is the start of an attempt that fails
    follows_delay: bool = False  # whether ``end_delay`` has been called; ``occurrence`` counts from there

    @property
    def name(self) -> str:
        """The name by which a check refers to it, such as "COMMIT #2" or "COMMIT #1 after failure 2"."""
        name = f"{self.report.label} #{self.occurrence}"
        if self.follows_delay:
            name += " after the delay"
        return f"{name} after failure {self.failures}" if self.failures else name


class PausedWorker(NamedTuple):
    """A worker, one of whose threads waits at a failpoint until it is resumed."""

    process: psutil.Popen
    failpoint: ReachedFailpoint


class DelayPhases(NamedTuple):
    """How the delay of the jobs passes: the first worker runs while none is due, and is suspended until all are."""

    lead_s: float
    pass_rest: Callable[[], object]


class DeploymentClock:
    """Measures the timeouts of a deployment in real time, and moves the workers' time of day."""

    def __init__(self, directory: Path) -> None:
        self.board = Board.open(directory)

    def poll(self) -> float:
        """Return the time in seconds, from an arbitrary origin."""
        return time.monotonic()

    def skip_idle_time(self, waited_s: float, remaining_s: float) -> None:
        """Do nothing. A subclass may move the clock during a wait that has come this far."""

    def poll_interval_s(self) -> float:
        """Return how long the deployment may wait before it calls ``poll`` again."""
        return DEPLOYMENT_POLL_S

    def advance(self, seconds: float) -> None:
        """Advance the time of day of all workers."""
        self.board.clock_offset_ns += round(seconds * 1e9)

    def leap(self, seconds: float) -> None:
        """Like ``advance``. A subclass may also move the clock by which the workers time their waits."""
        self.advance(seconds)


class Deployment:
    """The workers of one check. As a context manager, it kills them on exit.

    Workers pass their failpoints only while ``wait`` is running. ``settle`` gives them ``settle_s`` seconds, or less if
    ``is_settled`` says that waiting longer cannot change the outcome.
    """

    def __init__(
        self,
        launcher: Launcher,
        *,
        clock: DeploymentClock | None = None,
        settle_s: float = DEFAULT_SETTLE_S,
        is_settled: Callable[[], bool] | None = None,
    ) -> None:
        self.launcher = launcher
        self.clock = clock or DeploymentClock(launcher.directory)
        self.board = self.clock.board
        self.completions: Counter[str] = Counter()  # by job
        self.starts: Counter[str] = Counter()
        self.failures: Counter[str] = Counter()
        self._failures_due: Counter[str] = Counter()
        self._settle_s = settle_s
        self._is_settled = is_settled
        self._times_reached: Counter[str] = Counter()  # by label
        self._pauses_at: Callable[[ReachedFailpoint], bool] | None = None  # only within ``run_until``
        self._paused_at: ReachedFailpoint | None = None
        self._has_delay_ended = False
        self._held_jobs: list[ReachedFailpoint] | None = None  # a list only within ``start_together``
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.bind(str(launcher.directory / DEPLOYMENT_SOCKET))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.launcher.kill_all()
        self._socket.close()

    def put(self, jobs: Sequence[str]) -> psutil.Popen:
        """Enqueue these jobs. Return the producer, whose ``returncode`` is 0 on success."""
        producer = self.launcher.spawn_producer(jobs)
        self.wait_for_exit(producer, STARTUP_TIMEOUT_S)
        self._times_reached.clear()  # the failpoints of the producer do not count
        self.completions.clear()
        self.starts.clear()
        return producer

    def put_more(self, *jobs: str) -> bool:
        """Enqueue more jobs while the workers are running. Return whether that has succeeded."""
        return self.await_producer(self.start_producer(jobs))

    def start_producer(self, jobs: Sequence[str]) -> psutil.Popen:
        """Begin to enqueue more jobs."""
        return self.launcher.spawn_producer(jobs, is_first=False)

    def await_producer(self, producer: psutil.Popen) -> bool:
        """Let the workers run until the producer has finished. Return whether it has succeeded."""
        if not self.wait_for_exit(producer, STARTUP_TIMEOUT_S):
            signal_process_tree(signal.SIGKILL, producer)
        return bool(producer.poll() == 0)

    def fail(self, job: str, times: int = 1) -> None:
        """Make the next attempts at this job raise an exception before its effect."""
        self._failures_due[job] = times

    @property
    def has_failures_due(self) -> bool:
        """Whether an attempt that ``fail`` has asked for is yet to start."""
        return self._failures_due.total() > 0

    def start_worker(self, delay_s: float = 0) -> psutil.Popen:
        """Advance the clock of all workers, and start another one."""
        self.clock.advance(delay_s)
        return self.launcher.start_worker()

    def start_together(self, count: int, timeout_s: float) -> list[psutil.Popen]:
        """Start several workers, and hold their jobs until each worker has begun one, or until the timeout.

        Without this barrier, the first worker to be ready could run all jobs alone.
        """
        workers = [self.start_worker() for _ in range(count)]
        held = self._held_jobs = []

        def is_still_without_job(worker: psutil.Popen) -> bool:
            pids = {process.pid for process in (worker, *descendants_of(worker))}
            return worker.poll() is None and not any(failpoint.report.pid in pids for failpoint in held)

        self.wait(timeout_s, lambda: not any(map(is_still_without_job, workers)))
        self._held_jobs = None
        for failpoint in held:
            self.resume(failpoint)
        return workers

    def start_paused(
        self,
        failpoint: str,
        timeout_s: float = STARTUP_TIMEOUT_S,
        job_s: float = JOB_DURATION_S,
        backoffs_s: Sequence[float] = (),
        delay: DelayPhases | None = None,
    ) -> PausedWorker | None:
        """Start the first worker and let it run to the failpoint of this name. Return None if it does not get there.

        Each time that the worker has settled on its way, the clock leaps over the next of ``backoffs_s``.
        """
        self.board.reports_statements = True
        worker = self.start_worker()

        def is_wanted(reached: ReachedFailpoint) -> bool:
            return reached.name == failpoint

        reached = None
        if delay and not (reached := self.run_until(is_wanted, delay.lead_s, worker)):
            self.end_delay(worker, delay)
        for backoff_s in backoffs_s:
            if reached := reached or self.run_until(is_wanted, self._settle_s, worker):
                break
            self.clock.leap(backoff_s)
        reached = reached or self.run_until(is_wanted, timeout_s, worker)
        if reached is None:
            return None
        if reached.report.kind is WorkerFailpointKind.JOB_START:
            self.wait(job_s)
        return PausedWorker(worker, reached)

    def end_delay(
        self, worker: psutil.Popen, delay: DelayPhases, observer: Callable[[ReachedFailpoint], None] | None = None
    ) -> None:
        """Suspend the worker until its jobs are due, and count its failpoints anew.

        This waits for a lull. In the middle of a round of polling, the worker would still use the earlier time.
        """
        for _ in range(MAX_LULL_ATTEMPTS):
            reports = self._times_reached.total()
            self._serve(LULL_S, observer)
            if worker.poll() is not None:
                break
            if self._times_reached.total() == reports and worker.status() != psutil.STATUS_RUNNING:
                break
        signal_process_tree(signal.SIGSTOP, worker)
        delay.pass_rest()
        self._times_reached.clear()
        self._has_delay_ended = True
        signal_process_tree(signal.SIGCONT, worker)

    def run_until(
        self, pauses_at: Callable[[ReachedFailpoint], bool], timeout_s: float, worker: psutil.Popen
    ) -> ReachedFailpoint | None:
        """Return the first such failpoint, whose thread keeps waiting. Give up if the worker exits."""
        self._pauses_at = pauses_at
        self._paused_at = None
        self.wait(timeout_s, lambda: self._paused_at is not None or worker.poll() is not None)
        self._pauses_at = None
        return self._paused_at

    def start_successor(self, delay_s: float) -> None:
        """Advance the clock of all workers, start another one, and let them settle."""
        self.start_worker(delay_s)
        self.settle()

    def signal_worker(self, worker: psutil.Popen, number: int, orphans: Iterable[psutil.Process] = ()) -> None:
        """Send a signal to all processes of a worker, including ``orphans``, whose parent may have exited."""
        signal_process_tree(number, worker, orphans)

    def signal_process(self, worker: psutil.Popen, number: int, pid: int) -> None:  # noqa: ARG002 - for subclasses
        """Send a signal to one process of a worker."""
        os.kill(pid, number)

    def kill_process(self, worker: PausedWorker) -> None:
        """Kill only the process that waits at the failpoint."""
        os.kill(worker.failpoint.report.pid, signal.SIGKILL)

    def kill_orphans(self, worker: psutil.Popen, orphans: Sequence[psutil.Process]) -> None:
        """Kill what is left of a worker whose main process has exited."""
        signal_process_tree(signal.SIGKILL, worker, orphans)

    def disconnect(self, worker: PausedWorker) -> None:
        """Resume the paused thread as if its connection had broken before the response to its statement."""
        self.resume(worker.failpoint, FailpointResponse.LOSE_RESULT)

    def prolong_job(self, worker: PausedWorker) -> None:
        """Let the job that is about to start last until it is resumed. The worker's other tasks keep running."""
        self.resume(worker.failpoint, FailpointResponse.TAKE_LONG)

    def resume(self, failpoint: ReachedFailpoint, response: FailpointResponse = FailpointResponse.RESUME) -> None:
        """Let the thread that waits at this failpoint continue."""
        if failpoint.is_doomed and failpoint.report.job:
            response = FailpointResponse.FAIL
            self.failures[failpoint.report.job] += 1
            self._times_reached.clear()  # how often a worker has polled by now differs from run to run
        with contextlib.suppress(ConnectionError):  # it is dead, or a signal handler has raised in it
            self._socket.sendto(response.value, failpoint.sender)

    def settle(self) -> None:
        """Let the workers run for ``settle_s`` seconds, or until ``is_settled`` returns True."""
        self.wait(self._settle_s, self._is_settled)

    def wait_for_exit(
        self, process: psutil.Popen, timeout_s: float, observer: Callable[[ReachedFailpoint], None] | None = None
    ) -> bool:
        """Let the workers run until this process exits. Return whether it did so in time."""
        return self.wait(timeout_s, lambda: process.poll() is not None, observer)

    def wait(
        self,
        timeout_s: float,
        until: Callable[[], bool] | None = None,
        observer: Callable[[ReachedFailpoint], None] | None = None,
    ) -> bool:
        """Let the workers run until the condition holds. Return False on a timeout.

        ``observer`` is called at each failpoint, while the thread that reached it is still waiting.
        """
        started = self.clock.poll()
        while until is None or not until():
            waited_s = self.clock.poll() - started
            if waited_s >= timeout_s:
                return False
            self.clock.skip_idle_time(waited_s, timeout_s - waited_s)
            self._serve(self.clock.poll_interval_s(), observer)
        return True

    def _serve(self, seconds: float, observer: Callable[[ReachedFailpoint], None] | None) -> None:
        """Serve failpoint reports for this many real seconds."""
        deadline = time.monotonic() + seconds
        while failpoint := self._receive(deadline - time.monotonic()):
            if observer:
                observer(failpoint)
            if self._paused_at is None and self._pauses_at and self._pauses_at(failpoint):
                self._paused_at = failpoint
                self.board.reports_statements = False  # no later statement is of interest
            elif self._held_jobs is not None and failpoint.report.kind is WorkerFailpointKind.JOB_START:
                self._held_jobs.append(failpoint)
                self.resume(failpoint, FailpointResponse.TAKE_LONG)
            else:
                self.resume(failpoint)

    def _receive(self, timeout_s: float) -> ReachedFailpoint | None:
        """Receive and count the next report. Return None on a timeout."""
        if timeout_s <= 0:
            return None
        readable, _, _ = select.select([self._socket], [], [], timeout_s)
        if not readable:
            return None
        datagram, address = self._socket.recvfrom(MAX_DATAGRAM_BYTES)
        report = FailpointReport.decode(datagram)
        self._times_reached[report.label] += 1
        is_doomed = False
        if report.kind is WorkerFailpointKind.JOB_START and report.job:
            self.starts[report.job] += 1
            is_doomed = self._failures_due[report.job] > 0
            if is_doomed:
                self._failures_due[report.job] -= 1
        if report.kind is WorkerFailpointKind.JOB_DONE and report.job:
            self.completions[report.job] += 1
        occurrence = self._times_reached[report.label]
        return ReachedFailpoint(report, occurrence, address, self.failures.total(), is_doomed, self._has_delay_ended)
