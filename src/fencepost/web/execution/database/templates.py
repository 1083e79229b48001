"""Gives a database the schema of a snapshot, as far as the ORM has not, and says what it could not carry over."""

import itertools
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass

from fencepost.storage.postgres.catalog import USER_SCHEMAS
from fencepost.storage.postgres.connection import Client, literal
from fencepost.storage.sql.quoting import identifier
from fencepost.web.data.obstacles import Mismatch
from fencepost.web.data.schemas import (
    THE_COPY,
    OrmSchema,
    Schema,
    SchemaObject,
    SqliteSchema,
    TableName,
    missing_extension,
    table_keys,
)
from fencepost.web.execution.database.sqlite_to_postgres import special_types, translate

# ruff: noqa: S608 - all names and values are quoted

_DEFINITIONS_PER_TRANSACTION = 100
"""How many objects one transaction creates. The server has room for only so many locks."""

_FUNCTION_EXTENSIONS = ("pgcrypto", "uuid-ossp")
"""Extensions whose functions a default or a query may call. A test on SQLite defines those for itself."""

# Returns why the statements have failed, or null. Only the last one counts as done if its object exists already.
_DEFINE = """
SET check_function_bodies = off;
CREATE FUNCTION pg_temp.define(statements text[]) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  failure text := '';
BEGIN
  FOR place IN 1 .. cardinality(statements) LOOP
    BEGIN
      EXECUTE statements[place];
      RETURN NULL;
    EXCEPTION
      WHEN duplicate_schema OR duplicate_table OR duplicate_column OR duplicate_object OR duplicate_function
        OR invalid_table_definition THEN failure := NULL;  -- the last one is for a second primary key
      WHEN OTHERS THEN failure := SQLERRM;
    END;
  END LOOP;
  RETURN failure;
END $$"""

_COLUMNS = f"""
SELECT nspname::text, relname::text, attname::text
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace LEFT JOIN pg_attribute ON attrelid = c.oid AND attnum > 0
WHERE relkind IN ('r', 'p') AND relnamespace IN ({USER_SCHEMAS})"""

_LENGTH_LIMITS = f"""
SELECT format('ALTER TABLE %s %s', attrelid::regclass, string_agg(format('ALTER %I TYPE varchar', attname), ', '))
FROM pg_attribute JOIN pg_class c ON c.oid = attrelid JOIN pg_type t ON t.oid = atttypid
WHERE relkind = 'r' AND relnamespace IN ({USER_SCHEMAS}) AND typname = 'varchar' AND atttypmod > 0
  AND attcollation = typcollation
GROUP BY attrelid"""


@dataclass(frozen=True)
class SchemaGaps:
    """What the copy lacks of the project's schema."""

    caveats: list[str]
    """Sentences for the summary."""
    wrong_types: dict[str, str]
    """A column that lacks its type, such as ``item.place (geometry)``, by the key of each table that has one."""


def complete_schema(client: Client, schema: Schema, orm_schema: OrmSchema) -> SchemaGaps:
    """Create what the ORM has not. Raise ``Mismatch`` if a table or a column is still missing."""
    client.query(_DEFINE)
    if isinstance(schema, SqliteSchema):
        types = special_types(schema, orm_schema)
        _create_extensions(client, types.values(), () if orm_schema.has_migrated else _FUNCTION_EXTENSIONS)
        failures = list(_define(client, translate(schema, orm_schema, _columns(client))))
        _lift_length_limits(client)
    else:
        types = dict(schema.special_types)
        failures = list(_define(client, schema.definitions))
    _require_columns(client, schema)
    caveats = list(dict.fromkeys([*orm_schema.caveats, *map(_caveat_for, failures)]))
    if any("ICU is not supported" in caveat for caveat in caveats):
        caveats.append("the PostgreSQL server lacks ICU collations; set FENCEPOST_DATABASE to one that has them")
    return SchemaGaps(caveats, _wrong_types(client, schema, types))


def _caveat_for(failure: str) -> str:
    extension = re.match(r"the extension (\S+)", failure)
    return missing_extension(extension[1]) if extension else f"{THE_COPY} lacks {failure}"


def _create_extensions(client: Client, types: Iterable[str], others: Iterable[str]) -> None:
    """Create the extensions that only a migration would. Most have the name of their type, as citext does."""
    names = {word for each in types for word in re.findall(r"\w+", each.lower())}.union(others)
    available = {name for (name,) in client.query("SELECT name::text FROM pg_available_extensions")}
    statements = [f"CREATE EXTENSION {identifier(name)} CASCADE" for name in sorted(names & available)]
    list(_define(client, [SchemaObject("", (statement,)) for statement in statements]))


def _wrong_types(client: Client, schema: Schema, types: Mapping[tuple[TableName, str], str]) -> dict[str, str]:
    probes = {each: SchemaObject("", (f"SELECT NULL::{each} WHERE false",)) for each in types.values()}
    missing = {each for each, probe in probes.items() if list(_define(client, [probe]))}
    keys = table_keys(schema.columns)
    return {
        keys[table]: f"{table.name}.{column} ({each})" for (table, column), each in types.items() if each in missing
    }


def _define(client: Client, definitions: Iterable[SchemaObject]) -> Iterator[str]:
    """Yield the subject of each definition that fails, with the reason."""
    remaining = iter(definitions)
    while batch := list(itertools.islice(remaining, _DEFINITIONS_PER_TRANSACTION)):
        calls = [f"pg_temp.define(ARRAY[{', '.join(map(literal, each.statements))}]::text[])" for each in batch]
        (reasons,) = client.query(f"SELECT {', '.join(calls)}")
        for definition, reason in zip(batch, reasons, strict=True):
            if reason is not None:
                yield f"{definition.subject} ({reason})" if reason else definition.subject


def _lift_length_limits(client: Client) -> None:
    """Remove the length limits of all varchar columns.

    SQLite ignores them, so tests exceed them. If a view prevents this, only a value that is too long fails.
    """
    changes = [SchemaObject("", (statement,)) for (statement,) in client.query(_LENGTH_LIMITS)]
    list(_define(client, changes))


def _columns(client: Client) -> dict[TableName, set[str]]:
    columns = defaultdict(set)
    for schema, table, column in client.query(_COLUMNS):
        columns[TableName(schema, table)].add(column)
    return dict(columns)


def _require_columns(client: Client, schema: Schema) -> None:
    created = _columns(client)
    for table, columns in schema.columns.items():
        for column in columns:
            if column not in created.get(table, ()):
                raise Mismatch(f"is tested with the column {table.name}.{column}, which PostgreSQL does not accept")
