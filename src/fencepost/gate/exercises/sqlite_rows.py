"""Reads and writes the rows of an exercise's tables in SQLite, without calling the solution."""

import os
import sqlite3
from collections.abc import Mapping, Sequence

from fencepost.gate.exercises.rows import Row, Rows, RowsUnavailable
from fencepost.storage.sqlite.files import (
    CHANGE_COUNTER,
    FORMAT_VERSIONS,
    ROLLBACK_JOURNAL_VERSIONS,
    disable_durability,
    overwrite,
)
from fencepost.storage.sqlite.interceptor import connect_unwatched

# ruff: noqa: S608 - the names of tables and columns come from the exercise


class SqliteRows(Rows):
    """Reads or replaces the rows of all tables. ``columns`` maps each table to the names of its columns.

    A replay does this about a hundred thousand times, so there are two shortcuts. ``read`` selects the rows only if the
    database changed. ``write`` restores a copy of the file if it gets the same rows as last time.
    """

    def __init__(self, path: str, columns: Mapping[str, Sequence[str]]) -> None:
        self._path = path
        self._columns = columns
        self._connection = connect_unwatched(path, isolation_level=None, timeout=0)
        # The first write opens it. Closing any descriptor releases all our locks on the file, so it stays open.
        self._descriptor: int | None = None
        self._version: object = None
        self._tables: Sequence[Sequence[Row]] = ()  # as of that version
        self._last_written: object = None
        self._last_written_file = b""

    def close(self) -> None:
        self._connection.close()
        if self._descriptor is not None:
            os.close(self._descriptor)

    def read(self) -> Sequence[Sequence[Row]]:
        try:
            version = self._current_version()
            if version != self._version:
                self._tables = [self._select(table) for table in self._columns]
                self._version = version
        except sqlite3.DatabaseError as error:
            raise RowsUnavailable(str(error)) from error
        return self._tables

    def write(self, tables: Sequence[Sequence[Row]]) -> None:
        try:
            if self._descriptor is None:
                # The interceptors would take this for a write by the target. They ignore paths in bytes, so use one.
                self._descriptor = os.open(os.fsencode(self._path), os.O_RDWR)
                disable_durability(self._connection)
            # A call that opens the file itself may have switched it to WAL since the last write.
            headers = (self._last_written_file, os.pread(self._descriptor, FORMAT_VERSIONS.stop, 0))
            if tables is self._last_written and all(map(_has_rollback_journal, headers)):
                overwrite(self._descriptor, self._last_written_file)
            else:
                self._replace_rows(tables)
                self._last_written = tables
                self._last_written_file = os.pread(self._descriptor, os.lseek(self._descriptor, 0, os.SEEK_END), 0)
            self._version = self._current_version()
        except sqlite3.DatabaseError as error:
            raise RowsUnavailable(str(error)) from error
        self._tables = tables

    def _current_version(self) -> object:
        """Return a value that changes when another connection commits."""
        if self._descriptor is not None:
            header = os.pread(self._descriptor, CHANGE_COUNTER.stop, 0)
            if _has_rollback_journal(header):  # a commit changes the header, and reading it is faster than a query
                return header
        return self._connection.execute("PRAGMA data_version").fetchone()

    def _select(self, table: str) -> list[Row]:
        return self._connection.execute(f"SELECT {', '.join(self._columns[table])} FROM {table} ORDER BY 1").fetchall()

    def _replace_rows(self, tables: Sequence[Sequence[Row]]) -> None:
        connection = self._connection
        connection.execute("BEGIN EXCLUSIVE")
        with connection:  # commits, or rolls back
            if connection.execute("SELECT 1 FROM sqlite_master WHERE name = 'sqlite_sequence'").fetchall():
                connection.execute("DELETE FROM sqlite_sequence")  # the counters of AUTOINCREMENT
            for (table, columns), rows in zip(self._columns.items(), tables, strict=True):
                placeholders = ", ".join("?" for _ in columns)
                connection.execute(f"DELETE FROM {table}")
                connection.executemany(f"INSERT INTO {table} ({', '.join(columns)}) VALUES ({placeholders})", rows)


def _has_rollback_journal(header: bytes) -> bool:
    """Return whether the database uses a rollback journal, so that all committed data is in the main file."""
    return header[FORMAT_VERSIONS] == ROLLBACK_JOURNAL_VERSIONS
