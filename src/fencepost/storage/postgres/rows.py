"""Reads the rows of tables as text, and writes them back."""

import json
from collections import Counter
from collections.abc import Collection, Mapping

from fencepost.storage.database import Contents, Row
from fencepost.storage.postgres.client import Client, QueryFailed, literal
from fencepost.storage.sql.catalog import Table
from fencepost.storage.sql.quoting import identifier

# ruff: noqa: S608 - all names and values are quoted

LOCK_TIMEOUT_S = 30
SETTINGS = "; ".join(
    [
        # The text of each value must be exact, and must be read back as that value.
        "SET extra_float_digits = 3",
        "SET DateStyle = 'ISO'",
        "SET IntervalStyle = 'postgres'",
        "SET xmloption = 'content'",
        "SET array_nulls = on",
        # A query must return all rows, in their physical order.
        "SET row_security = off",
        "SET synchronize_seqscans = off",
        "SET enable_indexonlyscan = off",
        "SET max_parallel_workers_per_gather = 0",
        # The defaults of the role or the database are meant for the code under test.
        "SET default_transaction_isolation = 'read committed'",
        "SET default_transaction_read_only = off",
        "SET statement_timeout = 0",
        f"SET lock_timeout = '{LOCK_TIMEOUT_S}s'",
        "SET synchronous_commit = off",
        "SET jit = off",
    ]
)
"""What the client's session needs."""

DISABLE_TRIGGERS = "SET LOCAL session_replication_role = replica"
DEFER_CONSTRAINTS = "SET CONSTRAINTS ALL DEFERRED"

# A database in SQL_ASCII stores whatever bytes its clients send. The server would refuse to return them as UTF-8 text.
_UTF8_IF_KNOWN = "CASE getdatabaseencoding() WHEN 'SQL_ASCII' THEN 'SQL_ASCII' ELSE 'UTF8' END"

# Deleted rows fill up a page. Once it is full, the server reuses its gaps, and the order of rows is no longer that in
# which they were written. So a table is truncated before that, or later if other tables must be truncated with it.
_MAX_DEAD_BYTES = 2048
_BYTES_PER_ROW = 32  # its header and its pointer
_BYTES_PER_EXECUTION = 256  # an estimate of what the actors write


class SavedRows:
    """The rows that some tables have when this object is created.

    ``preamble`` is ``DISABLE_TRIGGERS``, or ``DEFER_CONSTRAINTS`` if deleting and inserting rows has no other effects.
    """

    def __init__(self, client: Client, tables: Mapping[str, Table], preamble: str) -> None:
        self._client = client
        self._tables = tables
        self._preamble = preamble
        self._dead_bytes: Counter[str] = Counter()
        self.contents = self.read(tables)

    def read(self, keys: Collection[str]) -> Contents:
        """Return the rows that these tables have now."""
        ordered = list(keys)
        if not ordered:
            return {}
        selects = [f"({index}, ({_select(self._tables[key])}))" for index, key in enumerate(ordered)]
        found = self._client.query(f"VALUES {', '.join(selects)}")
        return {ordered[index]: _parse_rows(data) for index, data in found}

    def changed(self, keys: Collection[str]) -> list[str]:
        """Return those of the tables that no longer have the saved rows, in the same order."""
        return [key for key, rows in self.read(keys).items() if rows != self.contents[key]]

    def restore(self, keys: Collection[str]) -> None:
        """Put the saved rows back into these tables. This happens completely or not at all."""
        if not keys:
            return
        for key in keys:
            self._dead_bytes[key] += _BYTES_PER_EXECUTION + sum(map(_size, self.contents[key]))
        related = self._with_children(keys)
        is_bloated = max(self._dead_bytes[key] for key in keys) > _MAX_DEAD_BYTES * (1 + len(related) - len(keys))
        if not (is_bloated and self._try_to_truncate(related)):
            self._client.query(self._replacement(keys))

    def rehearse(self, keys: Collection[str]) -> list[str]:
        """Restore these tables, but roll that back. Return those whose rows did not come back as they were."""
        if not keys:
            return []
        self._client.query(f"BEGIN; {self._replacement(keys)}; SET CONSTRAINTS ALL IMMEDIATE")
        found = self.read([key for key in keys if self.contents[key]])
        self._client.query("ROLLBACK")
        return [key for key, rows in found.items() if Counter(rows) != Counter(self.contents[key])]

    def _replacement(self, keys: Collection[str]) -> str:
        # Without the lock, the DELETE would miss the rows of a transaction that is still in progress.
        statements = [self._preamble, f"LOCK TABLE {self._names(keys)} IN EXCLUSIVE MODE"]
        statements += [f"DELETE FROM ONLY {_name(self._tables[key])}" for key in keys]
        return "; ".join([*statements, *self._inserts(keys)])

    def _try_to_truncate(self, keys: Collection[str]) -> bool:
        """Return False if that is impossible, for example because an idle transaction has read one of the tables."""
        for key in keys:
            self._dead_bytes[key] = 0
        names = self._names(keys)
        statements = [self._preamble, f"LOCK TABLE {names} NOWAIT", f"TRUNCATE {names}", *self._inserts(keys)]
        try:
            self._client.query("; ".join(statements))
        except QueryFailed:
            return False
        return True

    def _with_children(self, keys: Collection[str]) -> set[str]:
        """Add the tables that refer to these, since TRUNCATE insists on them."""
        related: set[str] = set()
        added = set(keys)
        while added:
            related |= added
            children = {key for key, table in self._tables.items() if _parents(table) & added}
            added = children - related
        return related

    def _names(self, keys: Collection[str]) -> str:
        return ", ".join(f"ONLY {_name(self._tables[key])}" for key in keys)

    def _inserts(self, keys: Collection[str]) -> list[str]:
        return [_insert(self._tables[key], self.contents[key]) for key in keys if self.contents[key]]


def _name(table: Table) -> str:
    return identifier(table.schema, table.name)


def _parents(table: Table) -> set[str]:
    return {key.parent for key in table.foreign_keys}


def _size(row: Row) -> int:
    return _BYTES_PER_ROW + sum(len(value or "") for value in row)


def _select(table: Table) -> str:
    # `format` calls the output function of the type. A cast to text may lose something, such as trailing spaces.
    # Unlike IS NULL, num_nulls tells a null from a composite value whose fields are all null.
    columns = map(identifier, table.stored_columns)
    values = [f"CASE num_nulls({column}) WHEN 0 THEN format('%s', {column}) END" for column in columns]
    rows = f"json_agg(ARRAY[{', '.join(values)}]::text[])::text"
    return f"SELECT convert_to({rows}, {_UTF8_IF_KNOWN}) FROM ONLY {_name(table)}"


def _parse_rows(data: bytes | memoryview | None) -> list[Row]:
    return [tuple(row) for row in json.loads(str(data or b"[]", "utf-8", "surrogateescape"))]


def _insert(table: Table, rows: Collection[Row]) -> str:
    if not table.stored_columns:
        return f"INSERT INTO {_name(table)} SELECT FROM generate_series(1, {len(rows)})"
    columns = ", ".join(map(identifier, table.stored_columns))
    values = ", ".join(f"({', '.join(map(literal, row))})" for row in rows)
    return f"INSERT INTO {_name(table)} ({columns}) OVERRIDING SYSTEM VALUE VALUES {values}"
