"""The records that make up the history of a run: what each worker did, and what happened to it.

The worker processes and the deployment append their records to one file, which puts the records in order. Unlike a
failpoint report, a record needs no response, so recording does not make concurrent workers take turns.
"""

import contextlib
import os
import pickle
import signal
import sys
import threading
import time
from dataclasses import dataclass
from pathlib import Path
from types import TracebackType

from fencepost.base.call_sites import CallStack, call_stack, raising_stack
from fencepost.base.text import without_secrets
from fencepost.deployment.failpoints import THIS_WORKER_PROCESS, StatementCaller
from fencepost.deployment.protocol import PROCESS_INDEX_VARIABLE, Board, WorkerFailpointKind
from fencepost.deployment.slow_job import current_event_loop

MAX_STATEMENTS_BETWEEN_JOBS = 1000  # for each process: a worker that polls without sleeping would fill the disk
MAX_STATEMENT_LENGTH = 2000


@dataclass(frozen=True)
class Record:
    """One event in a history."""

    worker: int
    """The index of the worker in ``Launcher.processes``."""


@dataclass(frozen=True)
class WorkerStep(Record):
    """A thread of a worker executes a statement, starts a job or completes one."""

    thread_id: int
    kind: WorkerFailpointKind
    subject: str
    """The text of the statement, or the name of the job."""
    stack: CallStack
    follows_gap: bool = False
    """Whether the statements just before this step were not recorded."""
    time_s: float = 0
    """On the warped clock."""
    is_in_event_loop: bool = False

    @property
    def is_statement(self) -> bool:
        return self.kind is WorkerFailpointKind.STATEMENT

    @property
    def is_commit(self) -> bool:
        return self.is_statement and self.subject.upper().startswith("COMMIT")


@dataclass(frozen=True)
class Started(Record):
    """The deployment starts a worker."""

    delay_s: float
    """How far the clock was advanced first."""


@dataclass(frozen=True)
class Signaled(Record):
    """The deployment sends a signal to a worker."""

    signal: signal.Signals


@dataclass(frozen=True)
class ProcessKilled(Record):
    """The deployment kills the process of a job, and leaves the other processes of its worker alone."""


@dataclass(frozen=True)
class Disconnected(Record):
    """The deployment breaks a worker's connection before the response to a statement arrives."""


@dataclass(frozen=True)
class Prolonged(Record):
    """The deployment keeps a worker inside the job that it has just started."""


@dataclass(frozen=True)
class Overwrote(Record):
    """The deployment notices that a worker has changed what its successor had stored about a job."""

    job: str


@dataclass(frozen=True)
class Enqueued(Record):
    """The deployment enqueues another job for a worker that is running."""

    job: str


@dataclass(frozen=True)
class Producing(Record):
    """The deployment starts a producer whose steps are part of the history. ``worker`` is that producer."""

    job: str


@dataclass(frozen=True)
class CameDue(Record):
    """The delay of the jobs has passed. This concerns all workers."""


@dataclass(frozen=True)
class ThreadDied(Record):
    """A thread other than the main one ends with an exception."""

    error_type: str
    stack: CallStack


@dataclass(frozen=True)
class UncaughtError(Record):
    """A process of a worker does not catch an exception."""

    stack: CallStack


@dataclass(frozen=True)
class Exited(Record):
    """The deployment notices that a worker has exited."""

    status: int
    """As in ``subprocess``: negative if a signal terminated the worker."""


@dataclass(frozen=True)
class OrphansKilled(Record):
    """The deployment kills the processes that have outlived the main process of a worker."""


FaultRecord = Signaled | ProcessKilled | Disconnected | Prolonged | Enqueued


class HistoryFile:
    """The history of the deployment in ``directory``. Any number of processes and threads can append to it."""

    def __init__(self, directory: Path) -> None:
        self._path = directory / "history"

    def append(self, record: Record) -> None:
        # Open the file each time, because a worker may close the descriptors that it inherits.
        descriptor = os.open(self._path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
        try:
            os.write(descriptor, pickle.dumps(record))
        finally:
            os.close(descriptor)

    def read(self) -> list[Record]:
        """Return the records so far, except one that is just being written."""
        records = []
        with self._path.open("rb") as file, contextlib.suppress(EOFError, pickle.UnpicklingError):
            while True:
                records.append(pickle.load(file))  # noqa: S301 - only this run writes to its private directory
        return records


def record_this_process(directory: Path) -> None:
    """Record the steps and the uncaught exceptions of this worker process, and of its forks."""
    history = HistoryFile(directory)
    worker = int(os.environ[PROCESS_INDEX_VARIABLE])
    THIS_WORKER_PROCESS.on_step = StepRecorder(history, Board.open(directory), worker).record
    print_exception = sys.excepthook
    print_thread_exception = threading.excepthook

    def excepthook(error_type: type[BaseException], error: BaseException, traceback: TracebackType | None) -> None:
        print_exception(error_type, error, traceback)
        history.append(UncaughtError(worker, raising_stack(error)))

    def thread_excepthook(arguments: threading.ExceptHookArgs) -> None:
        print_thread_exception(arguments)
        if arguments.exc_value:
            history.append(ThreadDied(worker, arguments.exc_type.__name__, raising_stack(arguments.exc_value)))

    sys.excepthook = excepthook
    threading.excepthook = thread_excepthook


class StepRecorder:
    """Records the steps of one process of a worker."""

    def __init__(self, history: HistoryFile, board: Board, worker: int) -> None:
        self._history = history
        self._board = board
        self._worker = worker
        self._statements_since_job = 0

    def record(self, kind: WorkerFailpointKind, subject: str, caller: StatementCaller | None = None) -> None:
        """Record a step of ``caller``, or else of the calling thread at its current line in the code under test."""
        is_over_limit = self._statements_since_job >= MAX_STATEMENTS_BETWEEN_JOBS
        if kind is not WorkerFailpointKind.STATEMENT:
            self._statements_since_job = 0
        elif is_over_limit:
            return
        elif not self._board.reports_statements:  # up to the fault, any statement may be the one that it strikes
            self._statements_since_job += 1
        subject = " ".join(without_secrets(subject).split())[:MAX_STATEMENT_LENGTH]
        caller = caller or StatementCaller(threading.get_native_id(), call_stack(), is_implicit=False)
        step = WorkerStep(
            self._worker,
            caller.thread_id,
            kind,
            subject,
            caller.stack,
            follows_gap=is_over_limit,
            time_s=time.monotonic(),
            is_in_event_loop=current_event_loop() is not None,
        )
        self._history.append(step)
