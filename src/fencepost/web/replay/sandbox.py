"""Stops a replay before it writes a file, starts or signals a process, or connects to anything but the copy.

This guards against mistakes, not against malice. An audit hook sees what Python code is about to do, and can say
exactly what that is. Behind it, ``kernel`` stops what a C extension does by itself. In front of it, ``files`` redirects
most writes to a private copy.
"""

import _posixsubprocess
import contextlib
import os
import posix
import sys
import tempfile
from collections.abc import Callable, Sequence
from typing import Any, NoReturn

from fencepost.program.file_patch import ignoring_files
from fencepost.program.host_files import path_of_descriptor
from fencepost.program.postgres_connect import Destination, intercept_connects
from fencepost.web.instances import instances_of
from fencepost.web.orms.base import Address
from fencepost.web.replay import kernel
from fencepost.web.replay.descriptors import address_text

WRITING_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_APPEND

# For each event, the position of each path among its arguments, and that of the path's `dir_fd`.
_CONTENT_EVENTS: dict[str, Sequence[tuple[int, int | None]]] = {
    "os.chmod": [(0, 2)],
    "os.chown": [(0, 3)],
    "os.removexattr": [(0, None)],
    "os.setxattr": [(0, None)],
    "os.truncate": [(0, None)],
    "os.utime": [(0, 3)],
}
_ENTRY_EVENTS: dict[str, Sequence[tuple[int, int | None]]] = {  # these change a symbolic link itself
    "os.link": [(0, 2), (1, 3)],
    "os.mkdir": [(0, 2)],
    "os.remove": [(0, 1)],
    "os.rename": [(0, 2), (1, 3)],
    "os.rmdir": [(0, 1)],
    "os.symlink": [(1, 2)],
}
_PROGRAM_EVENTS = frozenset({"subprocess.Popen", "os.system", "os.exec", "os.posix_spawn"})
_LOOKUP_EVENTS = frozenset({"socket.gethostbyname", "socket.gethostbyaddr", "socket.getnameinfo"})
_SENDING_EVENTS = frozenset({"socket.connect", "socket.sendto", "socket.sendmsg"})
_FREQUENT_EVENTS = frozenset({"builtins.id", "object.__getattr__", "sys._getframe"})  # all are harmless


class Sandbox:
    """Once created, it stays in force for this process and its forks. Only ``scratch`` can be written."""

    def __init__(self, address: Address, scratch: str, block: Callable[[str], NoReturn]) -> None:
        self.allows_forks = False
        self._address = address
        self._scratch = scratch
        self._block = block
        sys.dont_write_bytecode = True
        tempfile.tempdir = os.environ["TMPDIR"] = scratch
        self._drivers = intercept_connects(self._check_postgres)
        self._drivers.__enter__()
        self._guard_sqlite_connections()
        self._complete_audit_events()
        kernel.trap_shared_memory(lambda names: block(f"writes to shared memory, such as {', '.join(names)}"))
        kernel.trap_connections(lambda: block("connects to the network through a library written in C"))
        kernel.restrict(scratch=scratch, sockets=address.host)

        def audit(event: str, arguments: tuple[Any, ...]) -> None:
            if event not in _FREQUENT_EVENTS:
                self._audit(event, arguments)

        sys.addaudithook(audit)  # for each event, a bound method would fail a slow lookup of `__cantrace__`

    def _guard_sqlite_connections(self) -> None:
        """Even a reader would lock the test's database, and see other rows than those of the copy."""
        sqlite = sys.modules.get("_sqlite3")
        if sqlite is None:
            return

        def refuse(*_: object) -> NoReturn:
            self._block("uses an SQLite connection that was open before the request")

        for connection in instances_of(sqlite.Connection):
            with contextlib.suppress(sqlite.ProgrammingError):  # it is closed, or belongs to another thread
                connection.set_authorizer(refuse)

    def _complete_audit_events(self) -> None:
        """The event of ``os.open`` lacks its ``dir_fd``, and ``multiprocessing`` starts a process without any."""
        if os.open is posix.open:
            os.open = open_by_full_path
        _posixsubprocess.fork_exec = lambda *_: self._block("starts a process")

    def _check_postgres(self, destination: Destination) -> None:
        address = self._address
        is_proxy = destination.host == address.host or destination.socket_path == address.socket_path
        if not is_proxy or destination.hostaddr or destination.service:
            server = destination.hostaddr or destination.host or destination.socket_path or "the default address"
            self._block(f"connects to PostgreSQL at {address_text((server, destination.port))}")
        if destination.database != address.database:  # the server may be the user's
            self._block(f"connects to the database {destination.database}, which is not Fencepost's copy")

    def _audit(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event == "open":
            if arguments[2] & WRITING_FLAGS and not isinstance(arguments[0], int):
                self._check_file(_real_path(os.fsdecode(arguments[0])))
        elif event in _CONTENT_EVENTS or event in _ENTRY_EVENTS:
            self._check_file_event(event, arguments)
        elif event in ("fcntl.flock", "fcntl.lockf"):
            self._check_file(_path_of(arguments[0]), "locks")
        elif event == "sqlite3.connect":
            self._check_sqlite(os.fsdecode(arguments[0]))
        elif event.startswith("socket."):
            self._check_socket_event(event, arguments)
        elif event.startswith(("os.", "subprocess.")):
            self._check_process_event(event, arguments)

    def _check_file_event(self, event: str, arguments: Sequence[Any]) -> None:
        for path_index, directory_index in _CONTENT_EVENTS.get(event) or _ENTRY_EVENTS[event]:
            path = _joined(None if directory_index is None else arguments[directory_index], arguments[path_index])
            if event == "os.mkdir" and _is_real_directory(path):  # as in `makedirs(exist_ok=True)`
                continue
            if event in _ENTRY_EVENTS:
                parent, name = os.path.split(path.rstrip("/"))
                self._check_file(os.path.normpath(os.path.join(_real_path(parent), name)))
            else:
                self._check_file(_real_path(path))

    def _check_sqlite(self, database: str) -> None:
        path, _, options = database.removeprefix("file:").partition("?")
        if path not in ("", ":memory:") and "mode=memory" not in options:
            self._check_file(_real_path(path), "opens the SQLite database in")

    def _check_file(self, real_path: str, verb: str = "writes") -> None:
        if real_path != os.devnull and not f"{real_path}/".startswith((f"{self._scratch}/", "/memfd:")):
            self._block(f"{verb} the file {real_path}")

    def _check_socket_event(self, event: str, arguments: Sequence[Any]) -> None:
        if event == "socket.getaddrinfo":
            self._block(f"connects to {address_text(tuple(arguments))}")
        elif event in _LOOKUP_EVENTS:
            self._block(f"looks up the host {address_text(arguments[0])}")
        elif event in _SENDING_EVENTS and arguments[1] not in (None, self._address.socket_path):
            self._block(f"connects to {address_text(arguments[1])}")
        elif event == "socket.bind" and isinstance(arguments[1], str):
            self._check_file(_real_path(arguments[1].replace("\0", "@")))

    def _check_process_event(self, event: str, arguments: Sequence[Any]) -> None:
        if event in _PROGRAM_EVENTS:
            program, _, _ = os.fsdecode(arguments[0]).partition(" ")  # the rest of a command may hold a secret
            self._block(f"starts the program {program}")
        elif event == "os.forkpty" or (event == "os.fork" and not self.allows_forks):
            self._block("starts a process")
        elif event == "os.killpg" or (event == "os.kill" and arguments[1] and arguments[0] != posix.getpid()):
            self._block("sends a signal to another process")


def open_by_full_path(path: Any, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> int:
    return posix.open(_joined(dir_fd, path), flags, mode)


def _real_path(path: str) -> str:
    """What counts is where the kernel would go, and not what the private copy of the files has there."""
    with ignoring_files():
        return os.path.realpath(path)


def _is_real_directory(path: str) -> bool:
    with ignoring_files():
        return os.path.isdir(path)


def _joined(directory: int | None, path: Any) -> str:
    """Return one path for the arguments of a function in ``os``. Audit events have -1 for no directory."""
    if isinstance(path, int):
        return _path_of(path)
    if directory is None or directory < 0:
        return os.fsdecode(path)
    return os.path.join(path_of_descriptor(directory), os.fsdecode(path))


def _path_of(descriptor: int) -> str:
    """MacOS may forget the path of a deleted file. There, such a file is always the replay's own, or a copy."""
    return path_of_descriptor(descriptor) or os.devnull
