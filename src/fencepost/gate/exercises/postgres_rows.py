"""Reads and writes the rows of an exercise's tables in PostgreSQL, without calling the solution."""

import json
from collections.abc import Mapping, Sequence
from typing import Any

import psycopg

from fencepost.gate.exercises.rows import Row, Rows, RowsUnavailable
from fencepost.program.postgres_admin import own_connection
from fencepost.storage.guard.rules import guard
from fencepost.storage.postgres.storage import Postgres

# ruff: noqa: S608 - the names of tables and columns come from the exercise


class PostgresRows(Rows):
    """Reads or replaces the rows of all tables in a single round trip to the server.

    ``columns`` maps each table to the names of its columns. The first column must be a serial primary key.
    """

    def __init__(self, storage: Postgres, url: str, columns: Mapping[str, Sequence[str]]) -> None:
        self._storage = storage
        self._columns = columns
        # A query with server-side parameters cannot hold several statements, so let psycopg bind them.
        with guard.trusted():
            self._connection = own_connection(url, autocommit=True, cursor_factory=psycopg.ClientCursor)
        self._select_all = "SELECT " + ", ".join(_rows_as_json(table, names) for table, names in columns.items())

    def close(self) -> None:
        self._connection.close()

    def read(self) -> list[list[Row]]:
        """Return the rows of each table, ordered by the primary key."""
        (tables,) = self._execute(self._select_all).fetchall()
        return [[tuple(row) for row in rows] for rows in tables]

    def write(self, tables: Sequence[Sequence[Row]]) -> None:
        """Replace the rows of each table, and make its sequence continue after the highest key."""
        self._storage.databases.require_ours(self._connection, self._connection.info.dbname)
        statements = ["BEGIN"]
        parameters = []
        for (table, names), rows in zip(self._columns.items(), tables, strict=True):
            statements += _replace_rows(table, names)
            parameters.append(json.dumps([dict(zip(names, row, strict=True)) for row in rows]))
        statements.append("COMMIT")
        self._execute("; ".join(statements), parameters)

    def _execute(self, statement: str, parameters: Sequence[object] = ()) -> psycopg.Cursor[Any]:
        try:
            return self._connection.execute(statement, parameters)
        except psycopg.Error as error:
            raise RowsUnavailable(str(error)) from error


def _rows_as_json(table: str, names: Sequence[str]) -> str:
    """Return an SQL expression for the rows of a table as a JSON array of arrays."""
    columns = ", ".join(names)
    ordered_rows = f"SELECT {columns} FROM {table} ORDER BY 1"
    return f"(SELECT coalesce(json_agg(json_build_array({columns})), '[]') FROM ({ordered_rows}) AS row)"


def _replace_rows(table: str, names: Sequence[str]) -> list[str]:
    """Return statements that replace the rows of a table. Their one parameter is the new rows, as a JSON array."""
    columns = ", ".join(names)
    key = names[0]
    last_key = f"(SELECT coalesce(max({key}), 0) FROM {table})"
    return [
        f"DELETE FROM {table}",
        f"INSERT INTO {table} ({columns}) SELECT {columns} FROM json_populate_recordset(NULL::{table}, %s)",
        f"SELECT setval(pg_get_serial_sequence('{table}', '{key}'), {last_key} + 1, false)",
    ]
