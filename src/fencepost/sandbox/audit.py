"""The layer of the sandbox that sees what Python code is about to do."""

import contextlib
import os
import posix
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager
from functools import partial, update_wrapper
from typing import Any, NoReturn
from urllib.parse import parse_qs, unquote, urlsplit

from fencepost.base.callers import START_DIRECTORY
from fencepost.base.host.descriptors import path_of_descriptor
from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import audit_hook, like_builtin, with_capabilities_of
from fencepost.drivers.files.calls import FileVerb
from fencepost.drivers.files.events import ENTRY_EVENTS, FILE_EVENTS, file_events
from fencepost.drivers.files.patch import ignoring_files
from fencepost.drivers.postgres import Destination
from fencepost.sandbox.endpoints import Endpoint, postgres_endpoints
from fencepost.sandbox.permit import Breach, Permit
from fencepost.sandbox.policy import Resource

WRITING_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_APPEND
SHELL = "/bin/sh"
SQLITE_SUFFIXES = ("", "-journal", "-wal", "-shm")
"""Those of all files of a database."""

Handlers = Mapping[str, Callable[..., None]]
"""The function that takes the arguments of each audit event."""


class Sandbox:
    """Calls ``refuse`` in place of anything that the permit does not allow. That function must raise or exit.

    This class translates audit events into calls of its ``check_`` methods, which allow nothing but the permit. The
    subclass for each way in says where it differs.
    """

    def __init__(self, permit: Permit, refuse: Callable[[Breach], NoReturn]) -> None:
        self.permit = permit
        self.refuse = refuse
        self.postgres_servers: Mapping[Endpoint, Endpoint] = {}
        """If it is known where the run's databases are: each way to their server, such as a proxy, and that server."""
        self.postgres_roles: Mapping[str, str] = {}
        """For those databases that are on the user's server, the role of the run."""

    def watching(self) -> AbstractContextManager[None]:
        """Check what Python code does within the context."""
        handlers = self.handlers()

        def audit(event: str, arguments: tuple[Any, ...]) -> None:
            if self.applies():
                handlers[event](*arguments)

        return audit_hook(audit, handlers)

    def applies(self) -> bool:
        """Return whether the current thread is in the sandbox."""
        return True

    def handlers(self) -> Handlers:
        changes = FILE_EVENTS.keys() - file_events(FileVerb.LIST)
        return {
            **{event: partial(self.on_change, event) for event in changes},
            **dict.fromkeys(["socket.connect", "socket.sendto", "socket.sendmsg"], self.on_send),
            **dict.fromkeys(["subprocess.Popen", "os.exec", "os.posix_spawn"], self.on_program),
            **dict.fromkeys(["os.kill", "os.killpg"], self.on_signal),
            "open": self.on_open,
            "os.system": lambda _command: self.check_program(SHELL),
            "socket.bind": self.on_bind,
            "sqlite3.connect": lambda name: self.check_database(os.fsdecode(name)),
        }

    # What is allowed

    def is_surely_own(self, _path: str) -> bool:
        """Return whether a path may be changed, if that is known without resolving it."""
        return False

    def may_change(self, real_path: str) -> bool:
        return self.permit.allows_path(real_path) or real_path.startswith("/memfd:")

    def check_file(self, real_path: str, verb: str = "writes") -> None:
        if not self.may_change(real_path):
            path = self.permit.original_of(real_path)
            self.refuse(Breach(f"{verb} the file {path}", Resource.PATH, [path]))

    def check_database(self, name: str) -> None:
        """Check a name that ``sqlite3.connect`` or ``ATTACH`` has received."""
        if (path := database_path(name)) and not self.is_surely_own(path):
            self.check_file(real_path(path), "opens the SQLite database in")

    def check_endpoint(self, endpoint: Endpoint) -> None:
        if not self.permit.allows(endpoint):
            self.refuse(Breach(f"connects to {endpoint}", Resource.HOST, [str(endpoint)]))

    def check_postgres(self, destination: Destination) -> None:
        """Check a connection of a PostgreSQL driver. The server of the run's databases may have real ones, too."""
        if not self.applies():
            return
        own = self.permit.postgres_databases
        for endpoint in postgres_endpoints(destination):
            server = next((server for way, server in self.postgres_servers.items() if way.covers(endpoint)), None)
            if server is None:
                self.check_endpoint(endpoint)
                if self.postgres_servers:
                    continue  # it is allowed as a whole
                server = endpoint
            if own is not None and destination.database not in own and not self.permit.policy.allows(server):
                action = f"connects to the database {destination.database} at {server}"
                self.refuse(Breach(action, Resource.HOST, [str(server)], advice="use the database of the run"))
        if role := self.postgres_roles.get(destination.database):
            self.check_role(destination, role)

    def check_role(self, destination: Destination, role: str) -> None:
        """Check a connection to a database of the run on the user's server."""
        if destination.user != role:
            action = f"logs in to PostgreSQL as {destination.user}, who may change more than the database of the run"
            self.refuse(Breach(action, advice="take the user and the password from the URL of that database"))

    def check_program(self, program: str) -> None:
        if not self.permit.policy.allows_program(program):
            self.refuse(Breach(f"starts the program {program}", Resource.PROGRAM, [os.path.basename(program)]))

    def check_signal(self, pid: int) -> None:
        """Check the process, or the leader of the process group, that is about to get a signal."""
        if pid != posix.getpid():
            self.refuse(Breach("sends a signal to another process"))

    # Audit events

    def on_open(self, file: Any, _mode: str | None, flags: int) -> None:
        if flags & WRITING_FLAGS and not isinstance(file, int):
            self.on_write(os.fsdecode(file))

    def on_write(self, path: str) -> None:
        if not self.is_surely_own(path):
            self._check_write(real_path(path))

    def _check_write(self, real_path: str) -> None:
        if not self.may_change(real_path):
            file = self.permit.original_of(real_path)
            self.refuse(Breach(f"writes the file {file}", Resource.PATH, [self._enough_for(file)]))

    def _enough_for(self, file: str) -> str:
        """Return the path to name as an exception, so that the next run does not stop at a neighbor.

        A new file is often one of several, as ``state.json.tmp`` and ``state.json.lock`` are, or has a random name. So
        name its directory, unless that holds the whole project or the whole home directory.
        """
        directory = os.path.dirname(file)
        precious = (START_DIRECTORY, self.permit.original_of(os.path.expanduser("~")))
        is_too_wide = any(f"{each}/".startswith(os.path.join(directory, "")) for each in precious)
        with ignoring_files():
            return file if is_too_wide or os.path.lexists(file) else directory

    def on_change(self, event: str, *arguments: Any) -> None:
        for position, dir_fd in FILE_EVENTS[event].paths:
            path = full_path(arguments[position], None if dir_fd is None else arguments[dir_fd])
            if self.is_surely_own(path) or (event == "os.mkdir" and self._may_make_directory(path)):
                continue
            if event in ENTRY_EVENTS:
                parent, name = os.path.split(path.rstrip("/"))
                self.check_file(os.path.normpath(os.path.join(real_path(parent), name)))
            else:
                self._check_write(real_path(path))

    def _may_make_directory(self, path: str) -> bool:
        """If it exists, as for ``makedirs(exist_ok=True)``, nothing changes."""
        with ignoring_files():
            return os.path.isdir(path) or self.permit.leads_to_path(real_path(path))

    def on_send(self, _sender: object, address: object) -> None:
        if endpoint := Endpoint.of_socket(address):
            self.check_endpoint(endpoint)

    def on_bind(self, _unbound: Any, address: object) -> None:
        if (endpoint := Endpoint.of_socket(address)) and endpoint.is_unix:
            self.on_write(endpoint.host)

    def on_program(self, program: Any, *_: object) -> None:
        self.check_program(full_path(program))

    def on_signal(self, pid: int, signal_number: int) -> None:
        if signal_number:  # 0 only asks whether the process exists
            self.check_signal(abs(pid) or os.getpgrp())


def database_path(name: str) -> str | None:
    """Return the file of an SQLite database, whose name may be a URI. Return None if it is temporary or in memory."""
    path, options = name, {}
    if name.startswith("file:"):
        uri = urlsplit(name)
        path, options = unquote(uri.path), parse_qs(uri.query)
    is_in_memory = path == ":memory:" or options.get("mode") == ["memory"] or options.get("vfs") == ["memdb"]
    return None if is_in_memory else path or None


def real_path(path: str) -> str:
    """What counts is where the kernel would go, and not what a patch of ``os`` says."""
    with ignoring_files():
        return os.path.realpath(path)


def full_path(path: Any, dir_fd: int | None = None) -> str:
    """Return one path for the arguments of a function in ``os``. Audit events have -1 for no directory."""
    if isinstance(path, int):
        return path_of_descriptor(path) or os.devnull  # macOS forgets the path of a deleted file
    if dir_fd is None or dir_fd < 0:
        return os.fsdecode(path)
    return os.path.join(path_of_descriptor(dir_fd), os.fsdecode(path))


def open_by_full_path(path: Any, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> int:
    """Replaces ``os.open``, whose audit event lacks the ``dir_fd``."""
    return posix.open(path if dir_fd is None else full_path(path, dir_fd), flags, mode)


@contextlib.contextmanager
def opening_by_full_path() -> Iterator[None]:
    """Use ``open_by_full_path`` within the context."""
    replacement = like_builtin(update_wrapper(partial(open_by_full_path), os.open))
    with with_capabilities_of(os.open, replacement), patched(os, "open", replacement):
        yield
