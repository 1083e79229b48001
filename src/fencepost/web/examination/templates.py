"""Gives a database the schema of a snapshot, as far as the ORM has not, and says what it could not carry over."""

import itertools
from collections import defaultdict
from collections.abc import Iterable, Iterator

from fencepost.backends.postgres.catalog import USER_SCHEMAS
from fencepost.backends.postgres.client import Client, literal
from fencepost.web.obstacles import Mismatch
from fencepost.web.schemas.base import THE_COPY, Declarations, Definition, Schema, SqliteSchema, TableName
from fencepost.web.schemas.sqlite_to_postgres import translate

# ruff: noqa: S608 - all names and values are quoted

_DEFINITIONS_PER_TRANSACTION = 100
"""The server has room for only so many locks."""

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


def complete_schema(client: Client, schema: Schema, declarations: Declarations) -> list[str]:
    """Return the caveats for the summary. Raise ``Mismatch`` if a table or a column is still missing."""
    client.query(_DEFINE)
    if isinstance(schema, SqliteSchema):
        failures = list(_define(client, translate(schema, declarations, _columns(client))))
        _lift_length_limits(client)
    else:
        failures = list(_define(client, schema.definitions))
    _require_columns(client, schema)
    return [*declarations.caveats, *(f"{THE_COPY} lacks {failure}" for failure in failures)]


def _define(client: Client, definitions: Iterable[Definition]) -> Iterator[str]:
    """Yield the subject of each definition that fails, with the reason."""
    remaining = iter(definitions)
    while batch := list(itertools.islice(remaining, _DEFINITIONS_PER_TRANSACTION)):
        calls = [f"pg_temp.define(ARRAY[{', '.join(map(literal, each.statements))}]::text[])" for each in batch]
        (reasons,) = client.query(f"SELECT {', '.join(calls)}")
        for definition, reason in zip(batch, reasons, strict=True):
            if reason is not None:
                yield f"{definition.subject} ({reason})" if reason else definition.subject


def _lift_length_limits(client: Client) -> None:
    """SQLite ignores them, so tests exceed them. If a view prevents this, only a value that is too long fails."""
    changes = [Definition("", (statement,)) for (statement,) in client.query(_LENGTH_LIMITS)]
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
