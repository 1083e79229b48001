"""Wraps each call of ``sqlite3`` that runs a statement, so that a ``CallHandler`` can pause it and see its result.

A trace callback cannot do that: it sees neither errors nor fetches, and runs while SQLite holds the connection's mutex.
"""

import _sqlite3
import contextlib
import re
import sqlite3
from collections.abc import Generator, Iterable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import Any, Literal, Protocol, Self, cast

from fencepost.base.patching.attributes import patched
from fencepost.drivers.sqlite import patch_sqlite
from fencepost.storage.sqlite.connections import (
    RoutedConnection,
    begins_implicitly,
    extended,
    is_open,
    reset,
)

_BEGINS_IMPLICITLY = re.compile(r"\s*(INSERT|UPDATE|DELETE|REPLACE)", re.IGNORECASE)


@dataclass(slots=True)
class SqliteCall:
    """A statement that is about to run."""

    connection: RoutedConnection
    sql: str
    parameters: Any = ()
    cursor: sqlite3.Cursor | None = None
    """The cursor on which it may remain unfinished."""
    is_batch: bool = False
    """Whether it runs any number of times, within a transaction."""
    shown_as: str | None = None
    """The text for reports, if the call only has the effect of its ``sql``."""


@dataclass(slots=True)
class Fetch:
    """A call that continues or ends the statement of a cursor. The handler reads the result after that call."""

    connection: RoutedConnection
    cursor: sqlite3.Cursor
    rows: list[Any] = field(default_factory=list)
    is_last: bool = True
    is_closing: bool = False


class CallHandler(Protocol):
    """Provides the context in which each call is made."""

    def executing(self, call: SqliteCall) -> AbstractContextManager[None]: ...

    def fetching(self, fetch: Fetch) -> AbstractContextManager[None]: ...

    def closing(self, connection: RoutedConnection) -> AbstractContextManager[None]: ...

    def is_active(self) -> bool:
        """Return whether a script or a batch must be split into its statements."""

    def is_unfinished(self, cursor: sqlite3.Cursor) -> bool:
        """Return whether the handler has to know when the statement of this cursor ends."""


_handlers: list[CallHandler] = []


@contextlib.contextmanager
def routed_to(handler: CallHandler) -> Iterator[None]:
    """Send the calls of all intercepted connections, old and new, through a handler within the context."""
    with contextlib.ExitStack() as stack:
        _handlers.append(handler)
        stack.callback(_handlers.remove, handler)
        for name, method in vars(_Overrides).items():
            if callable(method):
                stack.enter_context(patched(RoutedConnection, name, method))
        stack.enter_context(patch_sqlite(sqlite3.Connection, cursor_class=RoutedCursor, connect=sqlite3.connect))
        yield


class RoutedCursor(_sqlite3.Cursor):
    """Outside of ``routed_to``, it behaves like a plain cursor."""

    def execute(self, sql: str, parameters: Any = (), /) -> Self:
        _end_statement(self)
        with _executing(SqliteCall(_connection_of(self), sql, parameters, self)):
            return super().execute(sql, parameters)

    def executemany(self, sql: str, parameters: Iterable[Any], /) -> Self:
        connection = _connection_of(self)
        _end_statement(self)
        if not _is_active() or _runs_in_transaction(connection, sql):
            with _executing(SqliteCall(connection, sql, cursor=self, is_batch=True)):
                return super().executemany(sql, parameters)

        rows = _each_as_a_call(connection, sql, iter(parameters))
        with _executing(SqliteCall(connection, "", cursor=self)), contextlib.closing(rows):  # preparing may wait, too
            try:
                return super().executemany(sql, rows)
            except Exception as error:
                rows.throw(error)  # into the context of the row that has failed
                raise

    def executescript(self, script: Any, /) -> Self:
        connection = _connection_of(self)
        if not _is_active() or not isinstance(script, str) or "\0" in script:
            super().executescript(script)
            return self

        with _ending(connection, "COMMIT", applies=connection.autocommit == sqlite3.LEGACY_TRANSACTION_CONTROL):
            super().executescript("")  # as any script, it first commits
        for statement in split_script(script):
            with _executing(SqliteCall(connection, statement)):
                # Within a transaction, only `executescript` adds a statement of its own. Outside, only `execute` does.
                if connection.in_transaction:
                    _sqlite3.Cursor(connection).execute(statement).fetchall()
                else:
                    super().executescript(statement)
        return self

    def fetchone(self) -> Any:
        with _fetching(self) as fetch:
            row = super().fetchone()
            if row is not None:
                fetch.rows, fetch.is_last = [row], False
            return row

    def fetchmany(self, size: int | None = None) -> list[Any]:
        size = self.arraysize if size is None else size
        with _fetching(self) as fetch:
            fetch.rows = super().fetchmany(size)
            fetch.is_last = len(fetch.rows) < size
            return fetch.rows

    def fetchall(self) -> list[Any]:
        with _fetching(self) as fetch:
            fetch.rows = super().fetchall()
            return fetch.rows

    def __next__(self) -> Any:
        with _fetching(self) as fetch:
            row = super().__next__()
            fetch.rows, fetch.is_last = [row], False
            return row

    def close(self) -> None:
        with _fetching(self) as fetch:
            fetch.is_closing = True
            super().close()

    def __del__(self) -> None:
        with contextlib.suppress(sqlite3.Error):
            _end_statement(self)


class _Overrides:
    """The methods that ``routed_to`` lends to ``RoutedConnection``. In C, none of them calls another one."""

    def cursor(self: Any, factory: Any = RoutedCursor) -> Any:
        cursor = _sqlite3.Connection.cursor(self, extended(factory, RoutedCursor))
        if not isinstance(cursor, RoutedCursor):  # the factory is a function
            cursor.__class__ = extended(type(cursor), RoutedCursor)
        return cursor

    def execute(self: Any, sql: str, parameters: Any = (), /) -> Any:
        return _Overrides.cursor(self).execute(sql, parameters)

    def executemany(self: Any, sql: str, parameters: Iterable[Any], /) -> Any:
        return _Overrides.cursor(self).executemany(sql, parameters)

    def executescript(self: Any, script: str, /) -> Any:
        return _Overrides.cursor(self).executescript(script)

    def commit(self: Any) -> None:
        with _ending(self, "COMMIT", applies=self.autocommit is not True):
            _sqlite3.Connection.commit(self)

    def rollback(self: Any) -> None:
        with _ending(self, "ROLLBACK", applies=self.autocommit is not True):
            _sqlite3.Connection.rollback(self)

    def __exit__(self: Any, error_type: type[BaseException] | None, *_: object) -> Literal[False]:
        if error_type is not None:
            _Overrides.rollback(self)
            return False
        try:
            _Overrides.commit(self)
        except sqlite3.Error:
            _Overrides.rollback(self)
            raise
        return False

    def __setattr__(self: Any, name: str, value: object) -> None:
        commits = (name == "isolation_level" and value is None) or (name == "autocommit" and value is True)
        with _ending(self, "COMMIT", applies=commits):
            _sqlite3.Connection.__setattr__(self, name, value)

    def close(self: Any) -> None:
        with _handlers[-1].closing(self):
            _sqlite3.Connection.close(self)

    def backup(self: Any, *args: Any, **kwargs: Any) -> Any:
        return _call_opaque(self, "backup", args, kwargs)

    def blobopen(self: Any, *args: Any, **kwargs: Any) -> Any:
        return _call_opaque(self, "blobopen", args, kwargs)

    def serialize(self: Any, *args: Any, **kwargs: Any) -> Any:
        return _call_opaque(self, "serialize", args, kwargs)


def split_script(script: str) -> Iterator[str]:
    """Yield the statements of a script, each with the space before it, as SQLite's trace callback gets them."""
    start = 0
    for semicolon in re.finditer(";", script):
        if sqlite3.complete_statement(script[start : semicolon.end()]):
            yield script[start : semicolon.end()]
            start = semicolon.end()
    if script[start:].strip():
        yield script[start:]


def _connection_of(cursor: sqlite3.Cursor) -> RoutedConnection:
    return cast("RoutedConnection", cursor.connection)


def _is_active() -> bool:
    return bool(_handlers) and _handlers[-1].is_active()


def _executing(call: SqliteCall) -> AbstractContextManager[None]:
    # If the SQL is no string, `sqlite3` has an error to raise.
    if _handlers and issubclass(type(call.sql), str) and isinstance(call.connection, RoutedConnection):
        return _handlers[-1].executing(call)
    return contextlib.nullcontext()


@contextlib.contextmanager
def _fetching(cursor: sqlite3.Cursor) -> Iterator[Fetch]:
    fetch = Fetch(_connection_of(cursor), cursor)
    with _handlers[-1].fetching(fetch) if _is_unfinished(cursor) else contextlib.nullcontext():
        yield fetch


def _is_unfinished(cursor: sqlite3.Cursor) -> bool:
    return bool(_handlers) and _handlers[-1].is_unfinished(cursor)


def _end_statement(cursor: sqlite3.Cursor) -> None:
    """Do what ``sqlite3`` is about to do unseen. It may release a lock, or commit and so wait for one."""
    if _is_unfinished(cursor):
        with _fetching(cursor) as fetch:
            fetch.is_closing = True
            reset(cursor)


def _ending(connection: RoutedConnection, sql: str, *, applies: bool) -> AbstractContextManager[None]:
    if applies and is_open(connection) and connection.in_transaction:
        return _executing(SqliteCall(connection, sql))
    return contextlib.nullcontext()


def _call_opaque(connection: RoutedConnection, name: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    with _executing(SqliteCall(connection, name, shown_as=f"{name}()")):
        return getattr(_sqlite3.Connection, name)(connection, *args, **kwargs)


def _runs_in_transaction(connection: sqlite3.Connection, sql: str) -> bool:
    if connection.in_transaction:
        return True
    return begins_implicitly(connection) and _BEGINS_IMPLICITLY.match(sql) is not None


def _each_as_a_call(connection: RoutedConnection, sql: str, rows: Iterator[Any]) -> Generator[Any]:
    """Yield the rows of ``executemany``. It executes and commits each one before it asks for the next."""
    for row in rows:
        with _executing(SqliteCall(connection, sql, row)):
            yield row
