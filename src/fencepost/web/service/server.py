"""The process that owns the PostgreSQL server and the examiners, and hands the jobs to those.

It ends, and leaves nothing behind, when the pytest process that has started it says so, or has ended.
"""

import contextlib
import copy
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.host.files import allow_usual_open_files
from fencepost.base.host.orphans import end_with_parent
from fencepost.storage.files.directory import remove_tree
from fencepost.storage.postgres.connection import QueryFailed
from fencepost.storage.postgres.server import Databases, Server, choose_server
from fencepost.web.data.channel import Channel
from fencepost.web.data.jobs import (
    Abandon,
    Advance,
    Await,
    Collect,
    FreeMemory,
    IsKnown,
    IsWanted,
    JobState,
    OfferReader,
    OfferRefusal,
    ReplayJob,
    ResultsOfTest,
    Review,
    Sightings,
    TestsEnded,
)
from fencepost.web.data.obstacles import InternalFailure, NotExamined, UnsupportedStack
from fencepost.web.data.options import Options
from fencepost.web.replay.limits import NICENESS
from fencepost.web.service.backlog import OpenJob
from fencepost.web.service.coordinator import Coordinator
from fencepost.web.service.launcher import start_module
from fencepost.web.service.memory import Measurement, Meter

EXAMINER_DIED = "was being examined by a process that has died"


class Service:
    """Answers the pytest processes, and feeds each examiner from the backlog. Each of them gets a thread."""

    def __init__(self, directory: Path, options: Options) -> None:
        self._directory = directory
        self._options = options
        self._coordinator = Coordinator(options)
        self._meter = Meter(options)
        self._examiners: list[subprocess.Popen[bytes]] = []
        self._idle_examiners: dict[int, Channel | None] = {}
        """The channels to the examiners that are between two stages."""
        self._idle_lock = threading.Lock()
        self._server: Server | None = None
        self._is_stopping = False
        self._lock = threading.Lock()

    @contextlib.contextmanager
    def running(self, listener: socket.socket) -> Iterator[None]:
        for number in range(self._options.processes):
            threading.Thread(target=self._feed_examiner, args=(number,), daemon=True).start()
        threading.Thread(target=self._accept_clients, args=(listener,), daemon=True).start()
        threading.Thread(target=self._watch_memory, daemon=True).start()
        try:
            yield
        finally:
            self._stop()

    def _serve_client(self, channel: Channel) -> None:
        with contextlib.closing(channel), contextlib.suppress(EOFError, ConnectionError):
            while True:
                channel.send(self._reply(*channel.receive_with_attachments()))

    def _accept_clients(self, listener: socket.socket) -> None:
        while True:
            connection, _ = listener.accept()
            threading.Thread(target=self._serve_client, args=(Channel(connection.detach()),), daemon=True).start()

    def _reply(self, message: object, checkpoints: list[Channel]) -> object:
        match message:
            case IsWanted():
                return self._coordinator.is_wanted(message)
            case IsKnown():
                return self._coordinator.is_known(message.features)
            case Sightings():
                return self._coordinator.add_sightings(message)
            case Await():
                return self._coordinator.wait(message)
            case Collect():
                return self._coordinator.results()
        self._take_over(message, checkpoints)
        return None

    def _take_over(self, message: object, checkpoints: list[Channel]) -> None:
        """Handle a message that is no question."""
        match message:
            case ReplayJob():
                self._meter.add(*message.requests, *message.followers)
                self._coordinator.add(message, checkpoints)
            case OfferReader():
                self._meter.add(message.recording)
                self._coordinator.add_reader(message.recording, checkpoints[0])
            case OfferRefusal():
                self._meter.add(message.recording)
                self._coordinator.add_refusal(message.recording, checkpoints[0])
            case ResultsOfTest():
                self._coordinator.add_results(message)
            case TestsEnded():
                self._coordinator.note_end_of_tests()

    def _watch_memory(self) -> None:
        def measure() -> Measurement:
            self._free_memory_if_short()
            return self._meter.read()

        while True:
            self._coordinator.adapt_to_memory(measure)

    def _free_memory_if_short(self) -> None:
        if not self._coordinator.is_short_of_memory:
            return
        with self._idle_lock:
            for examiner in filter(None, self._idle_examiners.values()):
                with contextlib.suppress(EOFError, OSError):  # its next job finds out that it has died
                    examiner.ask(FreeMemory())

    def _feed_examiner(self, number: int) -> None:
        while True:
            taken = self._coordinator.take(number)
            with self._idle_lock:
                examiner = self._idle_examiners.pop(number, None)
            try:
                examiner = examiner or self._start_examiner()
                state = _next_stage(examiner, taken)
            except ConfigError as error:
                state = _failure(taken, UnsupportedStack(f"cannot be replayed without a PostgreSQL server ({error})"))
            except EOFError, OSError:
                if examiner is not None:
                    examiner.close()
                examiner = None
                state = _failure(taken, InternalFailure(EXAMINER_DIED))
            except Exception as error:  # noqa: BLE001 - pytest would wait for this job forever
                state = _failure(taken, InternalFailure.of(error))
            taken.close_checkpoints()
            with self._idle_lock:
                self._idle_examiners[number] = examiner
            self._free_memory_if_short()
            self._coordinator.put_back(taken, state)

    def _start_examiner(self) -> Channel:
        """Start an examiner, and the PostgreSQL server for the first one. Neither starts before it is needed."""
        with self._lock:
            if self._is_stopping:
                raise EOFError
            process, channel = start_module("fencepost.web.examiner.process")
            self._examiners.append(process)
            self._server = self._server or choose_server(None)
        channel.send((self._server, self._directory, self._options))
        return channel

    def _stop(self) -> None:
        with self._lock:
            self._is_stopping = True
        for process in self._examiners:
            process.kill()
            process.wait()
        remove_tree(self._directory)  # pytest may have been killed
        if self._server is not None:
            with contextlib.suppress(QueryFailed, ConfigError):  # then no database could be created, either
                Databases(self._server).drop_all()


def _next_stage(examiner: Channel, taken: OpenJob) -> JobState:
    if taken.is_dropped:
        examiner.ask(Abandon(taken.number))
        return taken.state
    message = Advance(taken.number, None if taken.stages else taken.job, taken.review or Review())
    began = time.monotonic()
    state: JobState | None = examiner.ask(message, taken.checkpoints)
    taken.duration_s += time.monotonic() - began
    return state or _failure(taken, InternalFailure(EXAMINER_DIED))  # this is its successor


def _failure(taken: OpenJob, obstacle: NotExamined) -> JobState:
    """Keep what the earlier stages have found. Other threads may be reading their state."""
    state = copy.deepcopy(taken.state)
    state.fail(taken.job, obstacle)
    return state


def main() -> None:
    os.nice(NICENESS)
    allow_usual_open_files()
    owner, listener = Channel(int(sys.argv[1])), socket.socket(fileno=int(sys.argv[2]))
    is_over = threading.Event()

    def wait_for_owner() -> None:
        with contextlib.suppress(EOFError):
            owner.receive()
        is_over.set()

    # A CI runner may signal all processes of a job. And a fork that a test has left behind keeps the channel open.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: threading.Thread(target=is_over.set).start())  # `set` is not reentrant
    end_with_parent(signal.SIGTERM)
    with contextlib.suppress(EOFError):
        service = Service(*owner.receive())
        threading.Thread(target=wait_for_owner, daemon=True).start()
        with service.running(listener):
            is_over.wait()
