"""Reads the schema of an SQLite database."""

import re
import sqlite3
from collections.abc import Iterator
from typing import NamedTuple

from fencepost.storage.sql.catalog import Catalog, Column, Comparison, ForeignKey, Table, UniqueKey
from fencepost.storage.sql.dialects import SQLITE
from fencepost.storage.sql.quoting import identifier

# No pragma reports these clauses. A match within a name or a comment only makes the catalog coarser.
_IS_VIRTUAL = re.compile(r"CREATE\s+VIRTUAL\b", re.IGNORECASE)
_REPLACES = re.compile(r"\bREPLACE\b", re.IGNORECASE)
_COLLATES = re.compile(r"\bCOLLATE\b", re.IGNORECASE)

_HIDDEN_IN_VIRTUAL_TABLE = 1
_RESTRICTING_ACTIONS = {"NO ACTION", "RESTRICT"}


class _ColumnInfo(NamedTuple):
    name: str
    type: str
    not_null: int
    position_in_key: int
    hidden: int


def read_catalog(connection: sqlite3.Connection) -> Catalog:
    schema = connection.execute("SELECT type, name, tbl_name, sql FROM sqlite_master").fetchall()
    definitions = {name: sql for kind, name, _, sql in schema if kind == "table" and not name.startswith("sqlite_")}
    reader = _Reader(connection, definitions, {table.lower() for kind, _, table, _ in schema if kind == "trigger"})
    tables = {name: table for name in definitions if (table := reader.table(name))}
    views = {name for kind, name, _, _ in schema if kind in ("table", "view") and name not in tables}
    return Catalog(SQLITE, tables, views=frozenset(views))


class _Reader:
    def __init__(self, connection: sqlite3.Connection, definitions: dict[str, str], with_triggers: set[str]) -> None:
        self._query = connection.execute
        self._definitions = definitions
        self._with_triggers = with_triggers
        self._virtual = [name for name, sql in definitions.items() if _IS_VIRTUAL.match(sql)]

    def table(self, name: str) -> Table | None:
        """Return None unless the table's rows are the user's, and can be read."""
        if name in self._virtual and not self._is_readable(name):
            return None
        is_shadow = any(name.startswith(f"{virtual}_") for virtual in self._virtual)
        if is_shadow and self._is_internal(name):
            return None
        indexes = self._query('SELECT name, "unique", origin, partial FROM pragma_index_list(?)', [name]).fetchall()
        infos = self._columns(name)
        key = self._primary_key(name)
        # The primary key of any other kind has an index.
        is_rowid = len(key) == 1 and all(origin != "pk" for _, _, origin, _ in indexes)
        unique_keys = [self._unique_key(index, is_partial=partial) for index, unique, _, partial in indexes if unique]
        return Table(
            name=name,
            schema="main",
            columns=tuple(self._column(name, info, is_rowid=is_rowid and info.name in key) for info in infos),
            unique_keys=(UniqueKey(key), *unique_keys) if is_rowid else tuple(unique_keys),
            foreign_keys=tuple(self._foreign_keys(name)),
            indexes=frozenset(index for index, *_ in indexes),
            has_opaque_writes=name.lower() in self._with_triggers or bool(_REPLACES.search(self._definitions[name])),
            is_opaque=is_shadow or name in self._virtual,
        )

    def _is_readable(self, virtual_table: str) -> bool:
        try:
            self._query(f"SELECT * FROM {identifier(virtual_table)} LIMIT 1").fetchall()  # noqa: S608 - quoted
        except sqlite3.OperationalError:  # its module is in an extension that only the user's connections load
            return False
        return True

    def _is_internal(self, name: str) -> bool:
        """Return whether a table holds the index of a virtual table. Its bytes depend on the order of the writes."""
        types = self._query(f"PRAGMA main.table_list({identifier(name)})").fetchall()  # empty before SQLite 3.37
        return any(table_type == "shadow" for _, _, table_type, *_ in types)

    def _columns(self, table: str) -> list[_ColumnInfo]:
        rows = self._query('SELECT name, type, "notnull", pk, hidden FROM pragma_table_xinfo(?)', [table])
        return [info for info in map(_ColumnInfo._make, rows) if info.hidden != _HIDDEN_IN_VIRTUAL_TABLE]

    def _primary_key(self, table: str) -> tuple[str, ...]:
        rows = self._query("SELECT name FROM pragma_table_info(?) WHERE pk ORDER BY pk", [table])
        return tuple(name for (name,) in rows)

    def _column(self, table: str, info: _ColumnInfo, *, is_rowid: bool) -> Column:
        comparison = None
        if "INT" in info.type.upper():  # see https://www.sqlite.org/datatype3.html#determination_of_column_affinity
            comparison = Comparison.INTEGER
        elif re.search("CHAR|CLOB|TEXT", info.type.upper()) and not _COLLATES.search(self._definitions[table]):
            comparison = Comparison.TEXT
        return Column(
            info.name,
            comparison,
            sequence=f"{table}.rowid" if is_rowid else None,
            is_nullable=not (info.not_null or is_rowid),
            is_computed=bool(info.hidden),
        )

    def _unique_key(self, index: str, *, is_partial: bool) -> UniqueKey:
        parts = self._query("SELECT name, coll FROM pragma_index_xinfo(?) WHERE key", [index]).fetchall()
        columns = tuple(name for name, collation in parts if name is not None and collation.upper() == "BINARY")
        return UniqueKey(columns, is_exact=not is_partial and len(columns) == len(parts))

    def _foreign_keys(self, table: str) -> Iterator[ForeignKey]:
        sql = 'SELECT id, "table", "from", "to", on_update, on_delete FROM pragma_foreign_key_list(?) ORDER BY id, seq'
        parts = self._query(sql, [table]).fetchall()
        tables = {name.lower(): name for name in self._definitions}
        for number in dict.fromkeys(part[0] for part in parts):
            _, parents, columns, targets, *actions = zip(*(part for part in parts if part[0] == number), strict=True)
            parent = tables.get(parents[0].lower())
            if parent is None:
                continue  # SQLite lets a foreign key name a table that does not exist
            spellings = {info.name.lower(): info.name for info in self._columns(parent)}
            targets = self._primary_key(parent) if None in targets else targets
            parent_columns = tuple(spellings.get(target.lower(), target) for target in targets)
            if len(parent_columns) == len(columns):
                cascades = any(action[0] not in _RESTRICTING_ACTIONS for action in actions)
                yield ForeignKey(columns, parent, parent_columns, cascades)
