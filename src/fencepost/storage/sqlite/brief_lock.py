"""A write lock of another process that is released as soon as the code under test waits for it, or fails on it."""

import contextlib
import sqlite3
from collections.abc import Iterator
from contextlib import AbstractContextManager

from fencepost.storage.sqlite.calls import CallHandler, Fetch, SqliteCall, routed_to
from fencepost.storage.sqlite.connections import RoutedConnection, files_of, is_open, waits_for_locks
from fencepost.storage.sqlite.interceptor import connect_unwatched
from fencepost.storage.sqlite.library import busy_handler, database_pointer
from fencepost.storage.sqlite.responses import is_busy_error


@contextlib.contextmanager
def brief_lock() -> Iterator[BriefLock]:
    """Yield a lock that is not taken yet. It sees the statements of all intercepted connections within the context."""
    lock = BriefLock()
    with routed_to(lock), contextlib.closing(lock):
        yield lock


class BriefLock(CallHandler):
    def __init__(self) -> None:
        self.refused: str | None = None
        """The statement that failed on the lock without waiting, although its connection has a timeout."""
        self.was_empty = False
        """Whether nothing had been written to the database yet when the lock was taken."""
        self._path = ""  # of the database of the latest statement
        self._holder: sqlite3.Connection | None = None

    def take(self) -> bool:
        """Lock the database of the statement that is about to run, and return whether that was possible."""
        if not self._path:
            return False
        self._holder = connect_unwatched(self._path, timeout=0, isolation_level=None, check_same_thread=False)
        try:
            self.was_empty = self._holder.execute("PRAGMA page_count").fetchall() == [(0,)]
            self._holder.execute("BEGIN IMMEDIATE")
        except sqlite3.OperationalError:  # the code under test is writing itself
            self.close()
        return self._holder is not None

    def close(self) -> None:
        if self._holder is not None:
            self._holder.close()
            self._holder = None

    def executing(self, call: SqliteCall) -> AbstractContextManager[None]:
        if is_open(call.connection):
            self._path = files_of(call.connection)[0]
        return self._watching(call.connection, call.sql)

    def fetching(self, fetch: Fetch) -> AbstractContextManager[None]:
        return self._watching(fetch.connection, "")

    def closing(self, connection: RoutedConnection) -> AbstractContextManager[None]:  # noqa: ARG002 - the protocol
        return contextlib.nullcontext()

    def is_active(self) -> bool:
        return True

    def is_unfinished(self, cursor: sqlite3.Cursor) -> bool:  # noqa: ARG002 - the protocol
        return False

    @contextlib.contextmanager
    def _watching(self, connection: RoutedConnection, sql: str) -> Iterator[None]:
        if not is_open(connection):
            yield
            return
        waits = waits_for_locks(connection)
        try:
            with busy_handler(database_pointer(connection), self._end_wait if waits else lambda: False):
                yield
        except sqlite3.OperationalError as error:
            if self._holder is not None and is_busy_error(error):
                self.refused = sql if waits else None
                self.close()  # so that a retry succeeds
            raise

    def _end_wait(self) -> bool:
        was_held = self._holder is not None
        self.close()
        return was_held
