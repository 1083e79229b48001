"""Reads all rows through the test's own connection, which also sees what the test has not committed."""

import contextlib
import itertools
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from fencepost.storage.postgres.connection import Query
from fencepost.storage.postgres.row_text import EXACT_OUTPUT, parse_rows, rows_as_json
from fencepost.storage.sql.effects import Isolation
from fencepost.storage.sql.quoting import identifier
from fencepost.web.adapters.orms.base import rolled_back
from fencepost.web.data.obstacles import NotExamined, UnsupportedStack
from fencepost.web.data.recordings import Snapshot, TableRows, Value
from fencepost.web.data.schemas import Schema, TableName, table_keys
from fencepost.web.recording import postgres_schema, sqlite_schema

# ruff: noqa: S608 - all names are quoted

MAX_ROWS = 50_000
"""The most rows in one table. Each schedule reads the tables that a request writes, so more would take too long."""

_RowsByTable = Mapping[TableName, Sequence[tuple[Value, ...]]]

_VENDOR_NAMES = {"mysql": "MySQL", "mariadb": "MariaDB", "oracle": "Oracle", "mssql": "SQL Server"}
_TABLES_PER_QUERY = 500
_POSTGRES_SETTINGS = {
    "lock_timeout": "1s",  # the test's next statement may be what another connection is waiting for
    "statement_timeout": "0",
    "jit": "off",
    **EXACT_OUTPUT,
}

# A function that is not volatile cannot write, and those in C belong to extensions. BEGIN ATOMIC leaves no source.
_VOLATILE_FUNCTIONS = """
SELECT proname::text, CASE WHEN lanname IN ('sql', 'plpgsql')
  THEN coalesce(nullif(prosrc, ''), pg_get_functiondef(p.oid)) END
FROM pg_proc p JOIN pg_language l ON l.oid = prolang
WHERE p.oid >= 16384 AND provolatile = 'v' AND prokind = 'f' AND lanname NOT IN ('c', 'internal')
  AND prorettype <> 'trigger'::regtype"""


def read_functions(connection: Any) -> list[tuple[str, str | None]]:
    """Return the name of each function of PostgreSQL that is allowed to write, and its body if that is SQL."""
    with contextlib.closing(connection.cursor()) as cursor, _without_side_effects(connection, cursor):
        cursor.execute(_VOLATILE_FUNCTIONS)
        return [(name, body) for name, body in cursor.fetchall()]


def take_snapshot(connection: Any, vendor: str) -> Snapshot:
    """Read a DB-API connection. Its transaction is not affected, even if this fails."""
    if vendor not in ("sqlite", "postgresql"):
        name = _VENDOR_NAMES.get(vendor, vendor)
        raise UnsupportedStack(f"is tested on {name}; only SQLite and PostgreSQL are supported")
    schema: Schema
    with contextlib.closing(connection.cursor()) as cursor:

        def query(sql: str) -> Sequence[Any]:
            cursor.execute(sql)
            return list(cursor.fetchall())

        if vendor == "sqlite":
            schema = sqlite_schema.read_schema(query)
            return Snapshot(_tables(schema, _read_sqlite(query, schema.columns)), schema)
        with _without_side_effects(connection, cursor):
            schema = postgres_schema.read_schema(query)
            rows = _read_postgres(query, schema.columns)
            # The server, the role, the options of the connection or a SET may have chosen it.
            ((level,),) = query("SELECT current_setting('default_transaction_isolation')")
    return Snapshot(_tables(schema, rows), schema, Isolation.parse(level))


def _tables(schema: Schema, rows: _RowsByTable) -> dict[str, TableRows]:
    columns = schema.columns
    tables = {key: TableRows(columns[table], rows.get(table, [])) for table, key in table_keys(columns).items()}
    for name, table in tables.items():
        if len(table.rows) > MAX_ROWS:
            raise NotExamined(f"is tested with more than {MAX_ROWS:,} rows in {name}")
    return tables


def _select_each(query: Query, expressions: Mapping[TableName, str]) -> Iterator[tuple[TableName, Any]]:
    """Evaluate one expression for each table, in few round trips."""
    tables = iter(expressions)
    while batch := list(itertools.islice(tables, _TABLES_PER_QUERY)):
        (values,) = query(f"SELECT {', '.join(expressions[table] for table in batch)}")
        yield from zip(batch, values, strict=True)


def _read_sqlite(query: Query, columns: Mapping[TableName, Sequence[str]]) -> _RowsByTable:
    names = {table: f"{sqlite_schema.database_of(table)}.{identifier(table.name)}" for table in columns}
    rows = {}
    for table, has_rows in _select_each(query, {table: f"EXISTS (SELECT 1 FROM {names[table]})" for table in names}):
        if has_rows:
            # The plus changes no value. It hides the type of the column, so that sqlite3 calls no converter.
            values = ", ".join(f"+{identifier(column)} AS value" for column in columns[table])
            rows[table] = list(map(tuple, query(f"SELECT {values} FROM {names[table]} LIMIT {MAX_ROWS + 1}")))
    return rows


def _read_postgres(query: Query, columns: Mapping[TableName, Sequence[str]]) -> _RowsByTable:
    expressions = {}
    for table, names in columns.items():
        first_rows = f"SELECT {', '.join(map(identifier, names))} FROM {table.sql} LIMIT {MAX_ROWS + 1}"
        expressions[table] = f"(SELECT {rows_as_json(names)} FROM ({first_rows}) AS first_rows)"
    return {table: parse_rows(text) for table, text in _select_each(query, expressions)}


@contextlib.contextmanager
def _without_side_effects(connection: Any, cursor: Any) -> Iterator[None]:
    """Leave no lock, no setting and no error behind."""
    with rolled_back(connection, cursor):
        settings = [f"set_config('{name}', '{value}', true)" for name, value in _POSTGRES_SETTINGS.items()]
        cursor.execute(f"SELECT {', '.join(settings)}")
        yield
