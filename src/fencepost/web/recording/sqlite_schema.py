"""Reads the schema of a SQLite database. This runs in the test process, so it parses nothing."""

from collections import defaultdict
from collections.abc import Sequence
from typing import Any

from fencepost.storage.postgres.connection import Query
from fencepost.storage.sql.quoting import identifier
from fencepost.web.data.schemas import (
    SqliteColumn,
    SqliteForeignKey,
    SqliteObject,
    SqliteSchema,
    SqliteTable,
    TableName,
)

# ruff: noqa: S608 - all names are quoted

DEFAULT_SCHEMA = "public"
"""What SQLite calls ``main``."""

_MAX_CACHED = 32
_cache: dict[tuple[object, ...], SqliteSchema] = {}


def read_schema(query: Query) -> SqliteSchema:
    """Return the schema of a connection. Each attached database becomes a schema of PostgreSQL."""
    objects = []
    for _, database, _ in query("PRAGMA database_list"):
        if database != "temp":
            objects += _objects(query, database)
    ((enforces_foreign_keys,),) = query("PRAGMA foreign_keys")
    key = (enforces_foreign_keys, *objects)
    if key not in _cache:
        if len(_cache) == _MAX_CACHED:
            _cache.clear()
        tables = {each.table: _table(query, each) for each in objects if each.kind == "table"}
        others = [each for each in objects if each.kind != "table"]
        _cache[key] = SqliteSchema(tables, others, bool(enforces_foreign_keys))
    return _cache[key]


def database_of(table: TableName) -> str:
    return identifier("main" if table.schema == DEFAULT_SCHEMA else table.schema)


def _objects(query: Query, database: str) -> list[SqliteObject]:
    """Return the objects other than ordinary tables.

    Views stay in the order of their creation, since one may use another. That of indexes is often random.
    """
    schema = DEFAULT_SCHEMA if database == "main" else database
    rows = query(f"""
        SELECT CASE WHEN sql LIKE 'CREATE VIRTUAL%' THEN 'virtual table' ELSE type END, name, tbl_name, sql
        FROM {identifier(database)}.sqlite_master
        WHERE name NOT GLOB 'sqlite_*' AND (type <> 'index' OR sql LIKE 'CREATE UNIQUE%')
        ORDER BY type, CASE type WHEN 'view' THEN rowid ELSE name END""")
    return [SqliteObject(kind, name, TableName(schema, table), sql) for kind, name, table, sql in rows]


def _table(query: Query, table: SqliteObject) -> SqliteTable:
    def pragma(name: str, argument: str) -> Sequence[Any]:
        return query(f"PRAGMA {database_of(table.table)}.{name}({identifier(argument)})")

    columns = [
        SqliteColumn(name, declared_type, bool(is_required), default, place_in_key)
        for _, name, declared_type, is_required, default, place_in_key, _ in pragma("table_xinfo", table.name)
    ]
    unique_constraints = [
        tuple(column for _, _, column in pragma("index_info", index))
        for _, index, _, origin, _ in pragma("index_list", table.name)
        if origin == "u"
    ]
    foreign_keys = _foreign_keys(pragma("foreign_key_list", table.name))
    return SqliteTable(table.sql, tuple(columns), tuple(unique_constraints), foreign_keys)


def _foreign_keys(rows: Sequence[Any]) -> tuple[SqliteForeignKey, ...]:
    pairs = defaultdict(list)
    for number, _, parent, column, parent_column, on_update, on_delete, _ in rows:
        pairs[number, parent, on_update, on_delete].append((column, parent_column))
    keys = []
    for (_, parent, on_update, on_delete), columns in pairs.items():
        own, referenced = zip(*columns, strict=True)
        keys.append(SqliteForeignKey(own, parent, tuple(filter(None, referenced)), on_update, on_delete))
    return tuple(keys)
