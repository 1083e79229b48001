"""Reads and edits the logical content of an SQLite database, given as the bytes of its file."""

import contextlib
import sqlite3
from collections.abc import Iterator

from fencepost.storage.parts import LogicalContent, Part, PartKind
from fencepost.storage.sql.quoting import identifier
from fencepost.storage.sqlite.files import FORMAT_VERSIONS, ROLLBACK_JOURNAL_VERSIONS
from fencepost.storage.sqlite.interceptor import connect_unwatched

# ruff: noqa: S608 - the names of tables and columns are quoted

HEADER_FIELDS = {"default_cache_size": slice(48, 52), "user_version": slice(60, 64), "application_id": slice(68, 72)}
"""The numbers that an application can store in the header of the file, by the pragma that sets them."""


def read_content(file_name: str, data: bytes) -> LogicalContent | None:
    """Return the schema, the rows of each table and the header fields. Return None if SQLite cannot read the data."""
    content: dict[Part, object] = {}
    try:
        with _in_memory(data) as connection:
            schema = connection.execute("SELECT sql FROM sqlite_master WHERE sql NOT NULL ORDER BY name").fetchall()
            content[Part(PartKind.METADATA, "sqlite_master", file_name)] = schema
            for table, kind in _tables(connection).items():
                content[Part(kind, table, file_name)] = _rows(connection, table)
    except sqlite3.DatabaseError, UnicodeDecodeError:
        return None
    for pragma, field in HEADER_FIELDS.items():
        if value := int.from_bytes(data[field]):
            content[Part(PartKind.PRAGMA, pragma, file_name)] = value
    return content


def with_part_of(data: bytes, other: bytes, part: Part) -> bytes:
    """Return a database with one table or header field taken from another. ``other`` may be empty."""
    if part.kind is PartKind.PRAGMA:
        field = HEADER_FIELDS[part.name]
        return data[: field.start] + (other[field] or bytes(field.stop - field.start)) + data[field.stop :]

    table = identifier(part.name)
    with _in_memory(data) as connection:
        connection.execute("ATTACH ':memory:' AS other")
        if other:
            connection.deserialize(_without_wal(other), name="other")
        triggers = connection.execute("SELECT name, sql FROM sqlite_master WHERE type = 'trigger'").fetchall()
        for name, _ in triggers:  # they would change other tables, too
            connection.execute(f"DROP TRIGGER {identifier(name.decode())}")
        connection.execute(f"DELETE FROM main.{table}")
        if connection.execute("SELECT 1 FROM other.sqlite_master WHERE name = ?", (part.name,)).fetchall():
            stored = connection.execute("SELECT name FROM pragma_table_info(?, 'other')", (part.name,)).fetchall()
            columns = ", ".join(identifier(name.decode()) for (name,) in stored)
            connection.execute(f"INSERT INTO main.{table} ({columns}) SELECT {columns} FROM other.{table}")
        for _, sql in triggers:
            connection.execute(sql.decode())
        return connection.serialize()


@contextlib.contextmanager
def _in_memory(data: bytes) -> Iterator[sqlite3.Connection]:
    with contextlib.closing(connect_unwatched(":memory:", isolation_level=None)) as connection:
        connection.text_factory = bytearray  # stored text need not be valid UTF-8, and must differ from a blob
        connection.deserialize(_without_wal(data))
        yield connection


def _without_wal(data: bytes) -> bytearray:
    """Return a copy that is marked as using a rollback journal, since a database in memory cannot be in WAL mode."""
    copy = bytearray(data)
    copy[FORMAT_VERSIONS] = ROLLBACK_JOURNAL_VERSIONS
    return copy


def _tables(connection: sqlite3.Connection) -> dict[str, PartKind]:
    """Return the tables that have rows of their own. A virtual table keeps its rows in tables named after it."""
    rows = connection.execute("SELECT name, rootpage FROM sqlite_master WHERE type = 'table' ORDER BY name").fetchall()
    root_pages = {name.decode(): page for name, page in rows}
    internal_prefixes = ("sqlite_", *(f"{name}_" for name, page in root_pages.items() if not page))
    return {
        name: PartKind.METADATA if name.startswith(internal_prefixes) else PartKind.TABLE
        for name, page in root_pages.items()
        if page
    }


def _rows(connection: sqlite3.Connection, table: str) -> list[object]:
    """Return the rows, with the rowid if that is the only key. Otherwise ``REPLACE`` changes it even for equal rows."""
    unique_indexes = connection.execute('SELECT 1 FROM pragma_index_list(?) WHERE "unique"', (table,)).fetchall()
    columns = "*" if unique_indexes else "_rowid_, *"
    return connection.execute(f"SELECT {columns} FROM {identifier(table)}").fetchall()
