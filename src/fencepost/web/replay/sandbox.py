"""The sandbox of a replay. In front of it, ``files`` redirects most writes to a private copy."""

import _posixsubprocess
import _socket
import _sqlite3
import contextlib
import functools
import os
import posix
import socket
import sqlite3
import sys
import tempfile
from typing import Any, NoReturn

from fencepost.base.heap import instances_of, patch_all_modules
from fencepost.base.patching.attributes import hold_until_exit, patch_permanently
from fencepost.base.private import patched_on_import
from fencepost.drivers.postgres import intercept_connects
from fencepost.sandbox import entry, kernel
from fencepost.sandbox.audit import Handlers, Sandbox, full_path, open_by_full_path, real_path
from fencepost.sandbox.c_code import watching_c_code
from fencepost.sandbox.descriptors import address_text
from fencepost.sandbox.endpoints import Endpoint
from fencepost.sandbox.permit import Permit, inherited_permit
from fencepost.sandbox.policy import Policy
from fencepost.web.adapters.orms.base import Address
from fencepost.web.replay.hosts import answer_own_name
from fencepost.web.replay.link import ExaminerLink
from fencepost.web.replay.machine import answer_without_programs


class ReplaySandbox(Sandbox):
    """A sandbox in which only ``scratch`` can be written, and only the copy at ``address`` can be reached.

    It is stricter than that of a run, since the user has not made these calls, and the process is a fork of a test that
    has real files and connections open. Once created, it stays in force for this process and its forks. Create it
    before the process has other threads.
    """

    def __init__(self, address: Address, scratch: str, link: ExaminerLink) -> None:
        named = Policy.of(programs=Policy().with_environment().programs)  # these count only for C code
        permit = Permit(directory=scratch, postgres_databases=(address.database,), policy=named)
        super().__init__(permit, lambda breach: link.block(breach.action))
        proxy = Endpoint(address.socket_path)
        self.postgres_servers = {proxy: proxy}
        self.postgres_roles = {address.database: address.user}
        if inherited_permit():  # the tests of the base revision are in a sandbox themselves
            entry.enter().give_way()
        self.allows_forks = False
        self._address = address
        self._block = link.block
        tempfile.tempdir = os.environ["TMPDIR"] = scratch
        sys.dont_write_bytecode = True
        on_import = functools.partial(patched_on_import, report=link.reject_release)
        hold_until_exit(intercept_connects(self.check_postgres, on_import))
        self._guard_open_sqlite_connections()
        if os.open is posix.open:
            patch_permanently(os, "open", open_by_full_path)
        # `multiprocessing` starts a process without an audit event.
        patch_permanently(_posixsubprocess, "fork_exec", lambda *_: self._block("starts a process"))
        kernel.trap_shared_memory(
            self.permit, lambda names: self._block(f"writes to shared memory, such as {', '.join(names)}")
        )
        kernel.trap_connections(lambda: self._block("connects to the network through a library written in C"))
        kernel.restrict([scratch], sockets=[address.host], ports=(), may_execute=False)
        hold_until_exit(self.watching())
        if not kernel.landlock_version():
            hold_until_exit(watching_c_code(self))
        # Each call reads the whole heap, so make only one.
        patch_all_modules(self._guard_for_sqlite() | answer_own_name() | answer_without_programs())

    def handlers(self) -> Handlers:
        return {
            **super().handlers(),
            **dict.fromkeys(["fcntl.flock", "fcntl.lockf"], self._on_lock),
            **dict.fromkeys(["socket.gethostbyname", "socket.gethostbyaddr"], self._on_lookup),
            "os.fork": self._on_fork,
            "os.forkpty": lambda: self._block("starts a process"),
            "os.killpg": lambda *_: self._block("sends a signal to another process"),
            "os.system": self.on_program,
            "socket.getaddrinfo": lambda *address: self.on_send(None, address),
            "socket.getnameinfo": lambda address: self._on_lookup(address_text(address)),
        }

    def on_send(self, _sender: object, address: object) -> None:
        if address not in (None, self._address.socket_path):
            self._block(f"connects to {address_text(address)}")

    def check_endpoint(self, endpoint: Endpoint) -> None:
        self._block(f"connects to PostgreSQL at {endpoint}")  # all other clients meet `on_send`

    def on_bind(self, _unbound: Any, address: object) -> None:
        if isinstance(address, str) and address:
            self.check_file(real_path(address.replace("\0", "@")))

    def check_program(self, program: str) -> None:
        self._block(f"starts the program {program.partition(' ')[0]}")  # the rest of a command may hold a secret

    def _on_lock(self, descriptor: int, *_: object) -> None:
        self.check_file(full_path(descriptor), "locks")

    def _on_lookup(self, host: object) -> None:
        self._block(f"looks up the host {address_text(host)}")

    def _on_fork(self) -> None:
        if not self.allows_forks:
            self._block("starts a process")

    def _guard_open_sqlite_connections(self) -> None:
        """Even a reader would lock the real database, and see other rows than those of the copy."""

        def refuse(*_: object) -> NoReturn:
            self._block("uses an SQLite connection that was already open")

        for connection in instances_of(_sqlite3.Connection):
            with contextlib.suppress(sqlite3.ProgrammingError):  # it is closed, or belongs to another thread
                connection.set_authorizer(refuse)

    def _guard_for_sqlite(self) -> dict[object, object]:
        """Return the replacement of ``connect``. A database in memory is allowed, but it could attach a real one."""
        connect = _sqlite3.connect

        def authorize(action: int, database: str | None, *_: object) -> int:
            if action == sqlite3.SQLITE_ATTACH:  # `ATTACH` and `VACUUM INTO` have no audit event
                if database is None:  # SQLite passes only a literal
                    self._block("attaches an SQLite database whose path Fencepost cannot see")
                self.check_database(database)
            return sqlite3.SQLITE_OK

        @functools.wraps(connect)
        def guarded(*arguments: Any, **options: Any) -> sqlite3.Connection:
            connection: sqlite3.Connection = connect(*arguments, **options)
            connection.set_authorizer(authorize)
            return connection

        return {connect: guarded}


def exempt_from_patches(path: str) -> None:
    """Let a replay reach the copy although its test forbids or fakes connections, as pytest-socket does.

    Only drivers that are written in Python need this. Any other connection still meets the test's patches, since the
    application may depend on how they respond. This cannot be undone, and the sandbox still applies.
    """
    real = next(each for each in _socket.socket.__subclasses__() if each.__module__ == "socket")
    _exempt_connect(real, path)
    if socket.socket is not real:
        _exempt_constructor(real)


def _exempt_connect(real: Any, path: str) -> None:
    patched = real.connect

    def connect(instance: Any, address: Any) -> Any:
        return _socket.socket.connect(instance, address) if address == path else patched(instance, address)

    if patched is not _socket.socket.connect:
        patch_permanently(real, "connect", connect)


def _exempt_constructor(real: Any) -> None:
    """Make all Unix sockets real ones.

    It is not known yet where a socket will connect. An event loop also needs a pair of them for itself.
    """
    patched = socket.socket

    class Socket(real):  # type: ignore[misc]  # the class is looked up at run time
        def __new__(cls, *arguments: Any, **options: Any) -> Any:
            family = arguments[0] if arguments else options.get("family")
            return super().__new__(cls) if family == socket.AF_UNIX else patched(*arguments, **options)

    patch_permanently(socket, "socket", Socket)  # the test has replaced it, too
