"""Keeps what one execution has left in the user's connections from reaching into the next."""

import _sqlite3
import contextlib
import sqlite3
from weakref import WeakValueDictionary

from fencepost.storage.sqlite.connections import RoutedConnection, is_open, query_unseen, reset, transaction_control


class Leftovers:
    """The connections and cursors that actors have used. They are kept by id, as a subclass may be unhashable."""

    def __init__(self) -> None:
        self._connections: WeakValueDictionary[int, RoutedConnection] = WeakValueDictionary()
        self._cursors: WeakValueDictionary[int, sqlite3.Cursor] = WeakValueDictionary()

    def add_connection(self, connection: RoutedConnection) -> None:
        self._connections[id(connection)] = connection

    def add_cursor(self, cursor: sqlite3.Cursor) -> None:
        self._cursors[id(cursor)] = cursor

    def release_locks(self) -> None:
        """End the unfinished statements, and roll back the open transactions."""
        for connection in self._open_connections():
            connection.fencepost_session.interrupt_call(connection)
        while self._cursors:
            _, cursor = self._cursors.popitem()
            with contextlib.suppress(sqlite3.ProgrammingError):  # it is closed
                reset(cursor)
        for connection in self._open_connections():
            _roll_back(connection)

    def reload_schemas(self) -> None:
        """After a restore, make the connections forget the tables that are gone, and then forget the connections.

        SQLite compares its cached schema with the file only when a statement runs, and ``CREATE TABLE`` fails before.
        """
        for connection in self._open_connections():
            with contextlib.suppress(sqlite3.DatabaseError):  # the user's authorizer may forbid it
                query_unseen(connection, "SELECT 1 FROM sqlite_master LIMIT 1")
                _expire_statements(connection)
            _roll_back(connection)  # with `autocommit=False`, the query has taken a lock
        self._connections.clear()

    def _open_connections(self) -> list[RoutedConnection]:
        return [connection for connection in self._connections.values() if is_open(connection)]


def _expire_statements(connection: sqlite3.Connection) -> None:
    """Make SQLite recompile the cached statements, as it does whenever a flag is set.

    Otherwise a ``CREATE TABLE`` that had work to do in an earlier execution would first wait for the write lock.
    """
    ((value,),) = query_unseen(connection, "PRAGMA recursive_triggers")
    query_unseen(connection, f"PRAGMA recursive_triggers = {value}")


def _roll_back(connection: sqlite3.Connection) -> None:
    if transaction_control(connection) is not True:
        _sqlite3.Connection.rollback(connection)
    elif connection.in_transaction:  # with `autocommit=True`, that method does nothing
        query_unseen(connection, "ROLLBACK")
