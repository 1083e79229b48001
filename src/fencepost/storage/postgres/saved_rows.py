"""Saves the rows of a database for ``fencepost.race``, and puts them back between two executions."""

from collections import Counter
from collections.abc import Collection, Mapping

from fencepost.base.errors import ConfigError
from fencepost.base.text import listed, one_line
from fencepost.storage.database import Contents, Row
from fencepost.storage.postgres.catalog import USER_SCHEMAS
from fencepost.storage.postgres.connection import INSUFFICIENT_PRIVILEGE, Client, QueryFailed, literal
from fencepost.storage.postgres.row_text import (
    DISABLE_TRIGGERS,
    EXACT_INPUT,
    EXACT_OUTPUT,
    insert_statement,
    parse_rows,
    rows_as_json,
)
from fencepost.storage.sql.catalog import Table
from fencepost.storage.sql.quoting import identifier

# ruff: noqa: S608 - all names and values are quoted

LOCK_TIMEOUT_S = 30
SETTINGS = "; ".join(
    [
        *(f"SET {name} = '{value}'" for name, value in (EXACT_OUTPUT | EXACT_INPUT).items()),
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

DEFER_CONSTRAINTS = "SET CONSTRAINTS ALL DEFERRED"

# A database in SQL_ASCII stores whatever bytes its clients send. The server would refuse to return them as UTF-8 text.
_UTF8_IF_KNOWN = "CASE getdatabaseencoding() WHEN 'SQL_ASCII' THEN 'SQL_ASCII' ELSE 'UTF8' END"

# Deleted rows fill up a page. Once it is full, the server reuses its gaps, and the order of rows is no longer that in
# which they were written. So a table is truncated before that, or later if other tables must be truncated with it.
_MAX_DEAD_BYTES = 2048
_BYTES_PER_ROW = 32  # its header and its pointer
_BYTES_PER_EXECUTION = 256  # an estimate of what the actors write

# The triggers and rules that fire when rows are deleted or inserted, and when they do: in ordinary sessions (O), in
# replicas (R) or always (A). A foreign key does not matter if it only checks, and can be deferred.
_REACTIONS = f"""
SELECT format('%s of table %I', reaction, relname), enabled::text
FROM (
  SELECT tgrelid, format('trigger %I', tgname), tgenabled FROM pg_trigger
  WHERE NOT tgisinternal AND tgtype & (4 | 8 | 32) <> 0  -- INSERT, DELETE or TRUNCATE
  UNION ALL
  SELECT ev_class, format('rule %I', rulename), ev_enabled FROM pg_rewrite WHERE ev_type IN ('3', '4')
  UNION ALL
  SELECT conrelid, format('foreign key %I', conname), 'O' FROM pg_constraint
  WHERE contype = 'f' AND NOT (condeferrable AND confdeltype = 'a')
) AS reactions (oid, reaction, enabled) JOIN pg_class USING (oid)
WHERE relkind IN ('r', 'p') AND relnamespace IN ({USER_SCHEMAS})
ORDER BY 1"""

# Such as spatial_ref_sys of PostGIS, which belongs to the superuser.
_READ_ONLY_TABLES_OF_EXTENSIONS = """
SELECT nspname, relname
FROM pg_depend JOIN pg_class c ON classid = 'pg_class'::regclass AND objid = c.oid
JOIN pg_namespace n ON n.oid = relnamespace
WHERE deptype = 'e' AND relkind = 'r' AND NOT has_table_privilege(c.oid, 'INSERT, UPDATE, DELETE, TRUNCATE')"""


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
        self.replace(self._saved(keys))

    def replace(self, contents: Contents) -> None:
        """Like ``restore``, with any rows. The other tables must have their saved rows."""
        if not contents:
            return
        for key, rows in contents.items():
            self._dead_bytes[key] += _BYTES_PER_EXECUTION + sum(map(_size, rows))
        children = self._with_children(contents) - contents.keys()
        is_bloated = max(self._dead_bytes[key] for key in contents) > _MAX_DEAD_BYTES * (1 + len(children))
        if not (is_bloated and self._try_to_truncate(contents | self._saved(children))):
            self._client.query(self._replacement(contents))

    def rehearse(self, keys: Collection[str]) -> list[str]:
        """Restore these tables, but roll that back. Return those whose rows did not come back as they were."""
        if not keys:
            return []
        self._client.query(f"BEGIN; {self._replacement(self._saved(keys))}; SET CONSTRAINTS ALL IMMEDIATE")
        found = self.read([key for key in keys if self.contents[key]])
        self._client.query("ROLLBACK")
        return [key for key, rows in found.items() if Counter(rows) != Counter(self.contents[key])]

    def _saved(self, keys: Collection[str]) -> Contents:
        return {key: self.contents[key] for key in keys}

    def _replacement(self, contents: Contents) -> str:
        # Without the lock, the DELETE would miss the rows of a transaction that is still in progress.
        statements = [self._preamble, f"LOCK TABLE {self._names(contents)} IN EXCLUSIVE MODE"]
        statements += [f"DELETE FROM ONLY {_name(self._tables[key])}" for key in contents]
        return "; ".join([*statements, *self._inserts(contents)])

    def _try_to_truncate(self, contents: Contents) -> bool:
        """Return False if that is impossible, for example because an idle transaction has read one of the tables."""
        for key in contents:
            self._dead_bytes[key] = 0
        names = self._names(contents)
        statements = [self._preamble, f"LOCK TABLE {names} NOWAIT", f"TRUNCATE {names}", *self._inserts(contents)]
        try:
            self._client.query("; ".join(statements))
        except QueryFailed:
            return False
        return True

    def _with_children(self, keys: Collection[str]) -> set[str]:
        """Add the tables that refer to these, since TRUNCATE insists on them.

        Inheritance does not matter, because ONLY keeps TRUNCATE from any table whose rows were not saved.
        """
        related: set[str] = set()
        added = set(keys)
        while added:
            related |= added
            children = {key for key, table in self._tables.items() if _parents(table) & added}
            added = children - related
        return related

    def _names(self, keys: Collection[str]) -> str:
        return ", ".join(f"ONLY {_name(self._tables[key])}" for key in keys)

    def _inserts(self, contents: Contents) -> list[str]:
        return [_insert(self._tables[key], rows) for key, rows in contents.items() if rows]


def restorable_rows(client: Client, tables: Mapping[str, Table]) -> SavedRows:
    """Save the rows of all tables. Raise ``ConfigError`` or ``QueryFailed`` if they could not be put back."""
    rows = SavedRows(client, tables, _preamble(client))
    read_only = set(client.query(_READ_ONLY_TABLES_OF_EXTENSIONS))
    writable = [key for key, table in tables.items() if (table.schema, table.name) not in read_only]
    if damaged := rows.rehearse(writable):
        raise ConfigError(
            f"cannot restore the table {one_line(listed(damaged))}: its values change when they are written as text"
        )
    return rows


def _preamble(client: Client) -> str:
    """Return the statement after which rows can be replaced without any side effect."""
    reactions = client.query(_REACTIONS)
    if _can_disable_triggers(client):
        if names := [name for name, enabled in reactions if enabled in ("R", "A")]:
            raise ConfigError(
                f"cannot restore rows without firing the {one_line(names[0])}, which is enabled with REPLICA or ALWAYS;"
                " enable it without that keyword in the test database"
            )
        return DISABLE_TRIGGERS
    if names := [name for name, enabled in reactions if enabled in ("O", "A")]:
        raise ConfigError(
            f"restoring rows requires the privilege to disable the {one_line(names[0])}; connect as a superuser,"
            " or let one run GRANT SET ON PARAMETER session_replication_role TO your user"
        )
    return DEFER_CONSTRAINTS


def _can_disable_triggers(client: Client) -> bool:
    try:
        client.query(f"BEGIN; {DISABLE_TRIGGERS}; ROLLBACK")
    except QueryFailed as error:
        if error.sqlstate != INSUFFICIENT_PRIVILEGE:
            raise
        return False
    return True


def _name(table: Table) -> str:
    return identifier(table.schema, table.name)


def _parents(table: Table) -> set[str]:
    return {key.parent for key in table.foreign_keys}


def _size(row: Row) -> int:
    return _BYTES_PER_ROW + sum(len(value or "") for value in row)


def _select(table: Table) -> str:
    return f"SELECT convert_to({rows_as_json(table.stored_columns)}, {_UTF8_IF_KNOWN}) FROM ONLY {_name(table)}"


def _parse_rows(data: bytes | memoryview | None) -> list[Row]:
    return parse_rows(str(data or b"", "utf-8", "surrogateescape"))


def _insert(table: Table, rows: Collection[Row]) -> str:
    return insert_statement(_name(table), table.stored_columns, [map(literal, row) for row in rows])
