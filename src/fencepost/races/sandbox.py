"""Stops the actors of a race, its ``check`` and its ``reset`` before they reach anything that the test does not own.

A race runs in the user's process, from which no restriction of the kernel could be lifted again. So this has only the
sandbox's layer in Python. And unlike a run, the process may have real connections and files open, so their use is
checked, too; see ``open_files`` for the latter.
"""

import contextlib
import functools
import os
import posix
import socket
import ssl
import sys
import weakref
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any, NoReturn

from fencepost.base.call_sites import frames_from
from fencepost.base.callers import calling_line
from fencepost.base.patching.attributes import patched, set_in_c_class
from fencepost.base.patching.builtins import audited_frame
from fencepost.base.private import patched_on_import
from fencepost.drivers.postgres import Destination
from fencepost.races.helpers import following_handoffs, works_for_actors
from fencepost.races.open_files import guarding_open_files
from fencepost.races.ownership import BYTECODE_OR_COVERAGE, OwnPostgres, Surroundings, own_databases
from fencepost.sandbox.audit import SQLITE_SUFFIXES, Handlers, Sandbox, opening_by_full_path, real_path
from fencepost.sandbox.confinement import Confinement
from fencepost.sandbox.databases import authorizing_new_connections
from fencepost.sandbox.endpoints import Endpoint
from fencepost.sandbox.listeners import TABLE_BYTES, Listeners
from fencepost.sandbox.permit import Breach, Permit
from fencepost.sandbox.policy import Policy, Resource
from fencepost.sandbox.runs import RunSandbox
from fencepost.schedules.executions import Inconclusive

_ADVICE = {
    Resource.HOST: "replace the call with a fake",
    Resource.PATH: "point the code at the test's database or at a temporary directory",
    Resource.PROGRAM: "replace the call with a fake",
}
_DESCRIBING_MODULES = ("ctypes.util", "platform", "uuid")
"""These start programs such as ``ldconfig``, which only describe the machine."""
_SOCKET: Any = next(each for each in socket.SocketType.__subclasses__() if each.__module__ == "socket")
"""The real ``socket.socket``. A test may have replaced that name in order to forbid connections."""


class _Insisted(BaseException):
    """Ends an actor that has swallowed a refusal, and might otherwise retry forever."""


class RaceSandbox(RunSandbox):
    def __init__(self, policy: Policy) -> None:
        self._surroundings = Surroundings()
        postgres = [each for each in own_databases if isinstance(each, OwnPostgres)]
        permit = Permit(
            directory=os.devnull,  # `may_change` knows the temporary directories, which may have gaps
            paths=tuple(each + suffix for each in own_databases if isinstance(each, str) for suffix in SQLITE_SUFFIXES),
            servers=tuple(each.proxy for each in postgres),
            postgres_databases=tuple(each.name for each in postgres) or None,
            policy=self._surroundings.extend(policy),
        )
        listeners = Listeners(os.getpid(), bytearray(TABLE_BYTES))
        super().__init__(permit, self._refuse, os.getpid(), listeners, Confinement())
        self.postgres_servers = {way: each.server for each in postgres for way in (each.proxy, each.server)}
        self.postgres_roles = {each.name: each.role for each in postgres if each.role}
        self._refusal: str | None = None
        self._is_watching = False  # a connection may keep its authorizer after the race
        self._checked: weakref.WeakSet[Any] = weakref.WeakSet()

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        """In the end, raise the refusal if there was one. Whatever else the race has found is a consequence."""
        with contextlib.ExitStack() as stack:
            stack.enter_context(following_handoffs())
            stack.enter_context(authorizing_new_connections(self))
            with patched(socket, "socket", _SOCKET):
                stack.enter_context(super().watching())
            for owner, names in ((_SOCKET, ("send", "sendall", "sendmsg")), (ssl.SSLSocket, ("send", "write"))):
                for name in names:
                    stack.enter_context(self._checking(owner, name, self._check_socket))
            stack.enter_context(patched_on_import("psycopg", self._watching_psycopg))
            stack.enter_context(patched_on_import("psycopg2.extensions", self._watching_psycopg2))
            stack.enter_context(patched_on_import("multiprocessing.process", self._watching_processes))
            if os.open is posix.open:  # or the test has replaced it
                stack.enter_context(opening_by_full_path())
            stack.enter_context(patched(self, "_is_watching", value=True))
            try:
                with guarding_open_files(self, self._surroundings.output_descriptors, self._note_refusal):
                    yield
            except Exception, _Insisted:
                self.raise_if_refused()
                raise
        self.raise_if_refused()

    def applies(self) -> bool:
        return self._is_watching and works_for_actors.get()

    def handlers(self) -> Handlers:
        forks = dict.fromkeys(["os.fork", "os.forkpty"], self._check_child)
        return {**super().handlers(), **forks}

    def raise_if_refused(self) -> None:
        if self._refusal is not None:
            raise Inconclusive(self._refusal) from None

    def _refuse(self, breach: Breach) -> NoReturn:
        if self._refusal is not None:
            raise _Insisted(self._refusal)
        self._note_refusal(replace(breach, line=breach.line or calling_line()))
        raise Inconclusive(self._refusal)

    def _note_refusal(self, breach: Breach) -> None:
        remedy = breach.advice
        if resource := breach.resource:
            remedy = f"{remedy or _ADVICE[resource]}, or pass {resource.parameter}={list(breach.names)!r} to race()"
        message = f"a race repeats its code, so it stops code that {breach.action}; {remedy}"
        self._refusal = self._refusal or (f"{breach.line}: {message}" if breach.line else message)

    def _checking(self, owner: type, name: str, check: Callable[[Any], None]) -> patched:
        return patched(owner, name, self._checked_first(getattr(owner, name), check))

    def _checked_first(self, method: Callable[..., Any], check: Callable[[Any], None]) -> Callable[..., Any]:
        """Check each object once, before the actors first call this method of it."""

        @functools.wraps(method)
        def call(instance: Any, /, *arguments: Any, **options: Any) -> Any:
            if self.applies() and instance not in self._checked:
                check(instance)
                self._checked.add(instance)
            return method(instance, *arguments, **options)

        return call

    # Files

    def is_surely_own(self, path: str) -> bool:
        """The test's directories may hold symbolic links. But the path of its database, the usual one, is resolved."""
        return path in self.permit.paths

    def may_change(self, real_path: str) -> bool:
        if self._surroundings.is_temporary(real_path) or super().may_change(real_path):
            return True
        is_cached = sys.pycache_prefix and real_path.startswith(os.path.join(os.path.realpath(sys.pycache_prefix), ""))
        return bool(is_cached or BYTECODE_OR_COVERAGE.search(real_path))

    # Servers

    def owns(self, endpoint: Endpoint, kind: int = socket.SOCK_STREAM) -> bool:
        if endpoint.is_unix and os.path.dirname(real_path(endpoint.host)) == self._surroundings.temporary:
            return self.listeners.owns(endpoint, kind)  # real servers listen there, too, as at /tmp/mysql.sock
        return super().owns(endpoint, kind)

    def on_send(self, sender: Any, address: object) -> None:
        try:
            super().on_send(sender, address)
        except Inconclusive, _Insisted:
            if sender.type == socket.SOCK_STREAM:
                sender.close()  # libraries do that only after an OSError, and the ResourceWarning could fail a test
            raise

    def _check_socket(self, connection: socket.socket) -> None:
        try:
            peer, local = self.endpoint_of(connection.getpeername()), self.endpoint_of(connection.getsockname())
        except OSError:  # it is not connected
            return
        if peer is None or self.permit.allows(peer) or self.owns(peer, connection.type):
            return
        is_reply = connection.type == socket.SOCK_STREAM and local and self.listeners.owns(local)
        if not is_reply:
            self.refuse(Breach(f"uses an open connection to {peer}", Resource.HOST, [str(peer)]))

    def _check_libpq(self, connection: Any) -> None:
        if not connection.closed:
            info = connection.info
            self.check_postgres(Destination(info.dbname, info.user, info.host, str(info.port)))

    @contextlib.contextmanager
    def _watching_psycopg(self, psycopg: Any) -> Iterator[None]:
        """All that a connection sends passes through ``wait``, and then through libpq, which is written in C."""
        with (
            self._checking(psycopg.Connection, "wait", self._check_libpq),
            self._checking(psycopg.AsyncConnection, "wait", self._check_libpq),
        ):
            yield

    @contextlib.contextmanager
    def _watching_psycopg2(self, extensions: Any) -> Iterator[None]:
        original = extensions.connection.cursor
        set_in_c_class(extensions.connection, "cursor", self._checked_first(original, self._check_libpq))
        try:
            yield
        finally:
            set_in_c_class(extensions.connection, "cursor", original)

    # Processes

    def check_program(self, program: str) -> None:
        # `RunSandbox` trusts a call from Fencepost's own frame. Here, that may be the actor `partial(os.system, ...)`.
        if not any(frame.f_globals.get("__name__") in _DESCRIBING_MODULES for frame in frames_from(audited_frame())):
            Sandbox.check_program(self, program)

    def _check_child(self, _process: object = None) -> None:
        """A refusal in another process would go unnoticed, so Python is a program like any other."""
        self.check_program(sys.executable)

    def _watching_processes(self, module: Any) -> patched:
        return self._checking(module.BaseProcess, "start", self._check_child)  # spawning has no audit event
