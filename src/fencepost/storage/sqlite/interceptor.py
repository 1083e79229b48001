"""Intercepts ``sqlite3``: statements become failpoints, and Fencepost decides how long they wait for a lock."""

import _sqlite3
import contextlib
import ctypes
import functools
import re
import sqlite3
import sys
import weakref
from collections.abc import Callable, Iterator
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.drivers.sqlite import patch_sqlite
from fencepost.findings.data_layers import DataLayer
from fencepost.findings.traces import Statement
from fencepost.sandbox.databases import OPENS_FILE, STATEMENT_EVENT
from fencepost.storage.interception.base import Interceptor
from fencepost.storage.interception.failpoints import Failpoint, FailpointKind, announce
from fencepost.storage.interception.tracing import record
from fencepost.storage.sqlite.clock import follow_clock, warn_of_untrusted_schema
from fencepost.storage.sqlite.connections import RoutedConnection, Watch, extended
from fencepost.storage.sqlite.library import database_pointer, set_busy_timeout
from fencepost.storage.time.clock import VirtualClock

connect_unwatched = _sqlite3.connect
"""Opens a connection for Fencepost's own use. No patch reaches the extension module."""


_SETS_TIMEOUT = re.compile(r"\bPRAGMA\s+(?:\w+\.)?busy_timeout\s*[=(]\s*['\"]?(?P<positive>\+?0*[1-9])?", re.IGNORECASE)


class SqliteInterceptor(Interceptor):
    """Configures each new SQLite connection. Outside of ``watching``, it leaves connections as they are."""

    def __init__(self, clock: VirtualClock, *, allows_any_thread: bool = False) -> None:
        """With ``allows_any_thread``, it overrides ``check_same_thread``."""
        self.lock_timeout_ms: int | None = None
        """How long a new connection waits for a lock; None if connections are not being watched."""
        self.default_factory: type[sqlite3.Connection] = sqlite3.Connection
        """The class that ``sqlite3.connect`` instantiates. It may be patched with a subclass of its value."""
        self.on_connect: Callable[[sqlite3.Connection], None] | None = None
        """Called with each new connection, before it is watched."""
        self.untraced_count = 0
        """How many connections ``untrace_shared_connections`` has affected so far."""
        self._clock = clock
        self._allows_any_thread = allows_any_thread
        self._sql_follows_clock = False
        self._shared: weakref.WeakSet[sqlite3.Connection] = weakref.WeakSet()  # traced, and open to other threads
        # No ``WeakSet``, which cannot be copied while another thread connects.
        self._watched: set[weakref.ref[sqlite3.Connection]] = set()

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        """Route all new connections through this interceptor within the context."""
        configure = self._configure
        allows_any_thread = self._allows_any_thread
        real_connect: Callable[..., sqlite3.Connection] = sqlite3.connect

        class _Connection(extended(sqlite3.Connection, RoutedConnection)):  # type: ignore[misc]  # a computed base
            def __init__(self, *args: Any, **kwargs: Any) -> None:
                if allows_any_thread:
                    kwargs["check_same_thread"] = False
                super().__init__(*args, **kwargs)
                configure(self, is_shared=not kwargs.get("check_same_thread", True))

        def connect(*args: Any, factory: Any = None, **kwargs: Any) -> sqlite3.Connection:
            # The caller's factory may have been defined before this patch.
            factory = self.default_factory if factory is None else extended(factory, _Connection)
            return real_connect(*args, factory=factory, **kwargs)

        with patched(self, "default_factory", _Connection), patch_sqlite(_Connection, connect=connect):
            yield

    @contextlib.contextmanager
    def watching(self, lock_timeout_ms: int | None, *, sql_follows_clock: bool) -> Iterator[None]:
        """Trace the connections that are opened within the context; see ``Instruments.watching``."""
        with patched(self, "lock_timeout_ms", lock_timeout_ms), patched(self, "_sql_follows_clock", sql_follows_clock):
            yield

    def untrace_shared_connections(self) -> None:
        """Stop tracing the open connections that several threads may use. Call it before two threads can run.

        SQLite holds the connection's mutex while its trace callback waits for the GIL. Another thread may hold the GIL
        and wait for that mutex, which is a deadlock.
        """
        while self._shared:
            connection = self._shared.pop()
            with contextlib.suppress(sqlite3.ProgrammingError):  # the connection is closed
                connection.set_trace_callback(None)
                self.untraced_count += 1

    def open_transaction_count(self) -> int:
        """Return how many watched connections are within a transaction, even if nothing refers to them anymore."""
        count = 0
        for reference in self._watched.copy():
            connection = reference()
            with contextlib.suppress(sqlite3.ProgrammingError):  # the connection is closed
                if connection is not None and connection.in_transaction:
                    count += 1
        return count

    def _configure(self, connection: RoutedConnection, *, is_shared: bool) -> None:
        if self.on_connect is not None:
            self.on_connect(connection)
        if self.lock_timeout_ms is not None:
            watch = connection.fencepost_watch = Watch(has_own_timeout=_has_timeout(connection))
            # A subclass may override `execute`, and its `__init__` is still running, so call the base method.
            _sqlite3.Connection.execute(connection, f"PRAGMA busy_timeout = {self.lock_timeout_ms}").close()
            # A strong reference would form a cycle, and keep an abandoned connection open.
            reference: weakref.ref[sqlite3.Connection] = weakref.ref(connection, self._watched.discard)
            callback = functools.partial(self._before_statement, reference, database_pointer(connection), watch)
            connection.set_trace_callback(callback)
            self._watched.add(reference)
            if is_shared:
                self._shared.add(connection)
        if self._sql_follows_clock:
            follow_clock(connection, self._clock)

    def _before_statement(
        self, connection: Callable[[], object], database: ctypes.c_void_p, watch: Watch, statement: str
    ) -> None:
        if watch.is_muted:
            return
        if OPENS_FILE.match(statement):
            sys.audit(STATEMENT_EVENT, connection(), statement)
        # SQLite applies this pragma as it prepares the statement, so the library's own timeout is in force by now.
        # Replace it with Fencepost's timeout again.
        if "busy_timeout" in statement.lower():
            set_busy_timeout(database, self.lock_timeout_ms or 0)
            if match := _SETS_TIMEOUT.search(statement):
                watch.has_own_timeout = match["positive"] is not None
        if self._sql_follows_clock:
            warn_of_untrusted_schema(statement)
        announce(Failpoint(FailpointKind.STATEMENT, statement))
        record(Statement(statement, DataLayer.SQLITE))


def _has_timeout(connection: sqlite3.Connection) -> bool:
    (timeout_ms,) = _sqlite3.Cursor(connection).execute("PRAGMA busy_timeout").fetchone()
    return bool(timeout_ms)
