"""Reads all rows through the test's own connection, which also sees what the test has not committed."""

import contextlib
from collections.abc import Iterator
from typing import Any

from fencepost.backends.postgres.client import identifier, literal
from fencepost.web.records import NotExamined, Snapshot, TableRows, UnsupportedStack, Value

# ruff: noqa: S608 - all names are quoted

MAX_ROWS = 50_000
"""In one table. Each schedule reads the tables that a request writes, so more would take too long."""

_VENDOR_NAMES = {"mysql": "MySQL", "mariadb": "MariaDB", "oracle": "Oracle", "mssql": "SQL Server"}
_SQLITE_TABLES = """
SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT GLOB 'sqlite_*' AND sql NOT LIKE 'CREATE VIRTUAL%'"""
_POSTGRES_TABLES = """
SELECT relname::text, ARRAY(
  SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum
)
FROM pg_class c
WHERE relkind IN ('r', 'p') AND NOT relispartition AND pg_table_is_visible(oid)
  AND relnamespace <> 'pg_catalog'::regnamespace"""


def take_snapshot(connection: Any, vendor: str) -> Snapshot:
    """Read a DB-API connection. Its transaction is not affected, even if this fails."""
    if vendor not in ("sqlite", "postgresql"):
        name = _VENDOR_NAMES.get(vendor, vendor)
        raise UnsupportedStack(f"is tested on {name}; only SQLite and PostgreSQL are supported")
    with contextlib.closing(connection.cursor()) as cursor:
        tables = _read_sqlite(cursor) if vendor == "sqlite" else _read_postgres(connection, cursor)
    for name, table in tables.items():
        if len(table.rows) > MAX_ROWS:
            raise NotExamined(f"is tested with more than {MAX_ROWS:,} rows in {name}")
    return Snapshot(tables)


def _read_sqlite(cursor: Any) -> dict[str, TableRows]:
    tables = {}
    cursor.execute(_SQLITE_TABLES)
    for (name,) in cursor.fetchall():
        cursor.execute(f"SELECT * FROM {identifier(name)} LIMIT {MAX_ROWS + 1}")
        columns = tuple(column[0] for column in cursor.description)
        tables[name] = TableRows(columns, [tuple(map(_plain, row)) for row in cursor.fetchall()])
    return tables


def _plain(value: object) -> Value:
    """Undo the converters of ``sqlite3``. Under a frozen clock, they return objects that cannot be unpickled."""
    return value if value is None or isinstance(value, str | bytes | int | float) else str(value)


def _read_postgres(connection: Any, cursor: Any) -> dict[str, TableRows]:
    with _unnoticed(connection, cursor):
        cursor.execute(_POSTGRES_TABLES)
        columns = {name: tuple(names) for name, names in cursor.fetchall()}
        rows: dict[str, list[tuple[Value, ...]]] = {name: [] for name in columns}
        cursor.execute(" UNION ALL ".join(_select(name, names) for name, names in columns.items()))
        for name, values in cursor.fetchall():
            rows[name].append(tuple(values))
    return {name: TableRows(columns[name], rows[name]) for name in columns}


def _select(table: str, columns: tuple[str, ...]) -> str:
    values = ", ".join(f"{identifier(column)}::text" for column in columns)
    return f"(SELECT {literal(table)}::text, ARRAY[{values}]::text[] FROM {identifier(table)} LIMIT {MAX_ROWS + 1})"


@contextlib.contextmanager
def _unnoticed(connection: Any, cursor: Any) -> Iterator[None]:
    """Leave no lock and no error behind, and do not wait for the locks of another connection."""
    is_in_transaction = not connection.autocommit
    cursor.execute("SAVEPOINT fencepost" if is_in_transaction else "BEGIN")
    try:
        cursor.execute("SET LOCAL lock_timeout = '1s'")
        yield
    finally:
        if is_in_transaction:
            cursor.execute("ROLLBACK TO SAVEPOINT fencepost")
            cursor.execute("RELEASE SAVEPOINT fencepost")
        else:
            cursor.execute("ROLLBACK")
