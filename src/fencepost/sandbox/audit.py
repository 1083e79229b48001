"""The layer of the sandbox that sees what Python code is about to do."""

import _posixsubprocess
import _sqlite3
import contextlib
import os
import posix
import sqlite3
import sys
from collections.abc import Callable, Sequence
from typing import Any, NoReturn

from fencepost.base.heap import instances_of
from fencepost.base.host.descriptors import path_of_descriptor
from fencepost.base.host.processes import process_tree
from fencepost.base.patching.attributes import patch_permanently
from fencepost.drivers.files.calls import FileVerb
from fencepost.drivers.files.events import ENTRY_EVENTS, FILE_EVENTS, file_events
from fencepost.drivers.files.patch import ignoring_files
from fencepost.sandbox import kernel
from fencepost.sandbox.descriptors import address_text
from fencepost.sandbox.permit import Permit

WRITING_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC | os.O_APPEND

_CHANGING_EVENTS = FILE_EVENTS.keys() - file_events(FileVerb.LIST)
_PROGRAM_EVENTS = frozenset({"subprocess.Popen", "os.system", "os.exec", "os.posix_spawn"})
_LOOKUP_EVENTS = frozenset({"socket.gethostbyname", "socket.gethostbyaddr"})
_SENDING_EVENTS = frozenset({"socket.connect", "socket.sendto", "socket.sendmsg"})
_FREQUENT_EVENTS = frozenset({"builtins.id", "object.__getattr__", "sys._getframe"})  # all are harmless


class Sandbox:
    """Calls ``block`` in place of anything that the permit does not allow, with a phrase such as "starts a process".

    Once created, it stays in force for this process and its forks. Create it before the process has other threads.
    """

    def __init__(self, permit: Permit, block: Callable[[str], NoReturn]) -> None:
        self.allows_forks = permit.may_fork
        self._permit = permit
        self._block = block
        self._pid = posix.getpid()
        sys.dont_write_bytecode = True
        self._guard_sqlite_connections()
        self._complete_audit_events()
        kernel.trap_shared_memory(permit, lambda names: block(f"writes to shared memory, such as {', '.join(names)}"))
        if not permit.uses_ip:
            kernel.trap_connections(lambda: block("connects to the network through a library written in C"))
        kernel.restrict(permit)

        def audit(event: str, arguments: tuple[Any, ...]) -> None:
            if event not in _FREQUENT_EVENTS:
                self._audit(event, arguments)

        sys.addaudithook(audit)  # for each event, a bound method would fail a slow lookup of `__cantrace__`

    def guard_attachments(self, connection: sqlite3.Connection) -> None:
        """Check the files that ``ATTACH`` and ``VACUUM INTO`` open on a new connection. They have no audit event."""

        def authorize(action: int, database: str | None, *_: object) -> int:
            if action == sqlite3.SQLITE_ATTACH:
                if database is None:  # SQLite passes only a literal
                    self._block("attaches an SQLite database whose path Fencepost cannot see")
                self._check_sqlite(database)
            return sqlite3.SQLITE_OK

        connection.set_authorizer(authorize)

    def _guard_sqlite_connections(self) -> None:
        """Even a reader would lock the real database, and see other rows than those of Fencepost's storage."""

        def refuse(*_: object) -> NoReturn:
            self._block("uses an SQLite connection that was already open")

        for connection in instances_of(_sqlite3.Connection):
            with contextlib.suppress(sqlite3.ProgrammingError):  # it is closed, or belongs to another thread
                connection.set_authorizer(refuse)

    def _complete_audit_events(self) -> None:
        """The event of ``os.open`` lacks its ``dir_fd``, and ``multiprocessing`` starts a process without any."""
        if os.open is posix.open:
            patch_permanently(os, "open", open_by_full_path)
        patch_permanently(_posixsubprocess, "fork_exec", lambda *_: self._block("starts a process"))

    def _audit(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event == "open":
            if arguments[2] & WRITING_FLAGS and not isinstance(arguments[0], int):
                self._check_file(_real_path(os.fsdecode(arguments[0])))
        elif event in _CHANGING_EVENTS:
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
        for path_index, directory_index in FILE_EVENTS[event].paths:
            path = _joined(None if directory_index is None else arguments[directory_index], arguments[path_index])
            if event == "os.mkdir" and _is_real_directory(path):  # as in `makedirs(exist_ok=True)`
                continue
            if event in ENTRY_EVENTS:
                parent, name = os.path.split(path.rstrip("/"))
                self._check_file(os.path.normpath(os.path.join(_real_path(parent), name)))
            else:
                self._check_file(_real_path(path))

    def _check_sqlite(self, database: str) -> None:
        path, _, options = database.removeprefix("file:").partition("?")
        if path not in ("", ":memory:") and "mode=memory" not in options:
            self._check_file(_real_path(path), "opens the SQLite database in")

    def _check_file(self, real_path: str, verb: str = "writes") -> None:
        if not self._permit.allows_path(real_path) and not real_path.startswith("/memfd:"):
            self._block(f"{verb} the file {real_path}")

    def _check_socket_event(self, event: str, arguments: Sequence[Any]) -> None:
        if event == "socket.getaddrinfo":
            self._check_address(tuple(arguments))
        elif event == "socket.getnameinfo":
            self._check_address(arguments[0], "looks up the host")
        elif event in _LOOKUP_EVENTS:
            self._check_address((arguments[0], None), "looks up the host")
        elif event in _SENDING_EVENTS and arguments[1] is not None:
            self._check_address(arguments[1])
        elif event == "socket.bind" and isinstance(arguments[1], str) and arguments[1]:
            self._check_file(_real_path(arguments[1].replace("\0", "@")))

    def _check_address(self, address: object, verb: str = "connects to") -> None:
        if not self._permit.allows_address(address):
            self._block(f"{verb} {address_text(address)}")

    def _check_process_event(self, event: str, arguments: Sequence[Any]) -> None:
        if event in _PROGRAM_EVENTS:
            program, _, _ = os.fsdecode(arguments[0]).partition(" ")  # the rest of a command may hold a secret
            self._block(f"starts the program {program}")
        elif event == "os.forkpty" or (event == "os.fork" and not self.allows_forks):
            self._block("starts a process")
        elif event == "os.killpg" or (event == "os.kill" and arguments[1] and not self._may_signal(arguments[0])):
            self._block("sends a signal to another process")

    def _may_signal(self, pid: int) -> bool:
        return pid in process_tree(self._pid) if self._permit.may_fork else pid == posix.getpid()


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
    """MacOS may forget the path of a deleted file. There, such a file is always the process's own, or a copy."""
    return path_of_descriptor(descriptor) or os.devnull
