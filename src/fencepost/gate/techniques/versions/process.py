"""Handles that live in Python processes of their own, each with one version of the code under test.

``VersionHandles`` runs in the process of the check. Each of its processes runs ``main``, which imports the check file
again and then serves requests.
"""

import contextlib
import enum
import os
import pickle
import sys
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, NoReturn, Self

from fencepost.base.errors import ConfigError
from fencepost.gate.engine.activity import ActivityMonitor
from fencepost.gate.engine.calling import Tickets
from fencepost.gate.engine.fork import Fork
from fencepost.gate.engine.handles import Handles, LocalHandles
from fencepost.gate.engine.loops import EventLoops
from fencepost.gate.target.environment import prepared_environment
from fencepost.gate.target.loader import load_target
from fencepost.gate.target.source import Source
from fencepost.gate.target.target import Target
from fencepost.model.base import Call, Ticket
from fencepost.program.versions import package_environment
from fencepost.storage.base import ServerStorage
from fencepost.storage.guard import install_permanently

_ONLY_CLIENT = 0
"""Each process has a single handle, whichever client the process stands for."""


class Command(enum.Enum):
    """What a process can be asked to do besides a call."""

    OPEN = enum.auto()
    CLOSE = enum.auto()


@dataclass(frozen=True, kw_only=True)
class CallMessage:
    """Tells a process what to do, on which storage, and at which time of the target's clock."""

    action: Command | Call
    address: str
    time: float
    tickets: dict[Ticket, Any] = field(default_factory=dict)
    """The object behind each ticket. It stays pickled, because the parent may not have the classes of this version."""


@dataclass(frozen=True)
class ReturnMessage:
    """The result of a call, and the pickled objects behind any new tickets."""

    result: object = None
    new_tickets: dict[Ticket, bytes] = field(default_factory=dict)


class VersionHandles(Handles):
    """Keeps the handle of each client in its own process, and forwards calls to it. Use it as a context manager."""

    def __init__(self, target: Target, directory: Path, versions: Sequence[str], database: str) -> None:
        self.are_reused = False
        self._target = target
        self._directory = directory
        self._open_clients: list[int] = []
        check_file = Path(target.module.__file__ or "")
        self._processes = [Fork(partial(_start_python, check_file, version)) for version in versions]
        for process in self._processes:
            process.pipe.send(database)  # not on the command line, since the URL may hold a password

    def __enter__(self) -> Self:
        """Wait until each process has imported the check file, or has failed to.

        During the import, a process may borrow a database on the user's server. Killing the process then would leave
        that database behind, so wait for all processes before raising the error of any.
        """
        try:
            for process in self._processes:
                process.pipe.poll(timeout=None)
            for client in range(len(self._processes)):
                self._receive(client)
        except BaseException:
            self._kill_processes()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._kill_processes()

    @property
    def open_clients(self) -> Sequence[int]:
        return list(self._open_clients)

    def get(self, client: int) -> object:
        """Open the handle of a client. It stays in its process, so this returns None."""
        return self._request(client, Command.OPEN, tickets={}).result

    def call(self, call: Call, client: int, tickets: Tickets) -> object:
        response = self._request(client, call, tickets)
        tickets.update(response.new_tickets)
        return response.result

    def close(self, client: int) -> None:
        try:
            self._request(client, Command.CLOSE, tickets={})
        finally:
            self._open_clients.remove(client)

    def abandon(self) -> None:
        self._open_clients.clear()

    def _request(self, client: int, action: Command | Call, tickets: Tickets) -> ReturnMessage:
        if client not in self._open_clients:
            self._open_clients.append(client)
        process = self._processes[client]
        address = self._target.storage.address(self._directory)
        now = self._target.instruments.clock.now()
        with contextlib.suppress(ConnectionError):  # if the process exited, ``_receive`` reports why
            process.pipe.send(CallMessage(action=action, address=address, time=now, tickets=tickets))
        return self._receive(client)

    def _receive(self, client: int) -> ReturnMessage:
        response: ReturnMessage | None = self._processes[client].receive()
        if response is None:
            raise ConfigError(f"the process that runs version {client + 1} exited unexpectedly")
        return response

    def _kill_processes(self) -> None:
        for process in self._processes:
            process.kill()


def _start_python(check_file: Path, version: str, pipe: Connection) -> NoReturn:
    """Replace this fork by a new Python, which finds the packages of the version first."""
    os.set_inheritable(pipe.fileno(), True)  # noqa: FBT003 - it takes no keywords
    directory = str(check_file.parent / version) if version else ""
    # Not ``-m``: the classes of the messages must be pickled under the name of this module, not of ``__main__``.
    program = f"from {__name__} import main; main()"
    command = [sys.executable, "-P", "-c", program, str(check_file), str(pipe.fileno())]
    os.execve(sys.executable, command, os.environ | package_environment(directory))  # noqa: S606 - our own module


def main() -> None:
    """Serve requests on the descriptor that the command line names, until this process is killed."""
    _, check_file, descriptor = sys.argv
    with Connection(int(descriptor)) as pipe, contextlib.suppress(BrokenPipeError):
        try:
            _serve(Path(check_file), pipe)
        except Exception as error:  # noqa: BLE001 - the parent raises it
            pipe.send(ConfigError(f"{type(error).__name__}: {error}"))


def _serve(check_file: Path, pipe: Connection) -> None:
    install_permanently()
    source = Source(check_file)
    with prepared_environment(source, database=pipe.recv()) as environment:
        target = load_target(source, environment)
        environment.storage.keep_imported(environment.import_directory)
        if target.effects:
            target.effects.stop_recording()
        # This process ends by being killed and cannot clean up then, so release the storage of the import now.
        environment.resources.close()
        instruments = target.instruments
        with instruments.watching(lock_timeout_ms=0, sql_follows_clock=True), instruments.clock.frozen():
            server = _Server(target)
            pipe.send(ReturnMessage())  # ready
            while True:
                pipe.send(server.respond(pipe.recv()))


class _Server:
    """Carries out requests on one handle."""

    def __init__(self, target: Target) -> None:
        self._target = target
        self._address = ""
        self._tickets: Tickets = {}
        activity = ActivityMonitor()  # the supervisor cannot see into this process
        self._loops = EventLoops(target.instruments.clock, activity, has_connections=lambda: False)
        self._handles = LocalHandles(target, lambda: self._address, self._loops, activity)

    def respond(self, request: CallMessage) -> ReturnMessage:
        storage = self._target.storage
        self._address = request.address
        if isinstance(storage, ServerStorage):
            storage.share(request.address)
        self._target.instruments.clock.move_to(request.time)

        if request.action is Command.OPEN:
            self._handles.get(_ONLY_CLIENT)
            return ReturnMessage()
        if request.action is Command.CLOSE:
            self._close()
            return ReturnMessage()
        return self._call(request.action, request.tickets)

    def _call(self, call: Call, pickled_tickets: dict[Ticket, bytes]) -> ReturnMessage:
        for argument in call.arguments:
            if isinstance(argument, Ticket) and argument not in self._tickets:  # the other version returned it
                self._tickets[argument] = pickle.loads(pickled_tickets[argument])  # noqa: S301 - our own process
        result = self._handles.call(call, _ONLY_CLIENT, self._tickets)
        new_tickets = [ticket for ticket in self._tickets if ticket not in pickled_tickets]
        return ReturnMessage(result, {ticket: pickle.dumps(self._tickets[ticket]) for ticket in new_tickets})

    def _close(self) -> None:
        for client in self._handles.open_clients:
            self._handles.close(client)
        self._loops.close_for_this_thread()
        self._tickets = {}
