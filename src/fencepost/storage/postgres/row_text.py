"""Reads rows as text from which PostgreSQL makes the same values again, and writes them back, with any driver."""

import json
from collections.abc import Collection, Iterable

from fencepost.storage.database import Row
from fencepost.storage.sql.quoting import identifier

# ruff: noqa: S608 - all names and values are quoted

EXACT_OUTPUT = {"extra_float_digits": "3", "DateStyle": "ISO", "IntervalStyle": "postgres"}
"""The settings of a session that reads rows."""
EXACT_INPUT = {"xmloption": "content", "array_nulls": "on"}
"""The settings of a session that writes them."""

DISABLE_TRIGGERS = "SET LOCAL session_replication_role = replica"
"""This disables foreign keys, too."""


def rows_as_json(columns: Iterable[str]) -> str:
    """Return an aggregate that gives these columns of all rows as one text, for ``parse_rows``."""
    # `format` calls the output function of the type. A cast to text may lose something, such as trailing spaces.
    # Unlike IS NULL, num_nulls tells a null from a composite value whose fields are all null.
    values = [f"CASE num_nulls({name}) WHEN 0 THEN format('%s', {name}) END" for name in map(identifier, columns)]
    return f"json_agg(ARRAY[{', '.join(values)}]::text[])::text"


def parse_rows(text: str | None) -> list[Row]:
    return [tuple(row) for row in json.loads(text or "[]")]


def insert_statement(table: str, columns: Collection[str], rows: Collection[Iterable[str]]) -> str:
    """Return a statement that inserts at least one row. The table and the values must be quoted already."""
    if not columns:
        return f"INSERT INTO {table} SELECT FROM generate_series(1, {len(rows)})"
    values = ", ".join(f"({', '.join(row)})" for row in rows)
    return f"INSERT INTO {table} ({', '.join(map(identifier, columns))}) OVERRIDING SYSTEM VALUE VALUES {values}"
