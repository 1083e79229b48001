"""The databases in which requests are replayed. Each examiner has its own, made from a template that all share."""

import contextlib
import fcntl
import functools
import hashlib
import json
import os
import pickle
import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple, cast

from fencepost.postgres_proxy.proxy import PostgresProxy
from fencepost.storage.postgres.catalog import USER_SCHEMAS
from fencepost.storage.postgres.connection import Client, QueryFailed, literal
from fencepost.storage.postgres.database import PostgresSeed
from fencepost.storage.postgres.private_database import PrivateDatabase, page_counts
from fencepost.storage.postgres.row_text import DISABLE_TRIGGERS, insert_statement
from fencepost.storage.postgres.saved_rows import SETTINGS
from fencepost.storage.postgres.server import EMPTY_TEMPLATE, Databases, Server
from fencepost.storage.sql.effects import Isolation
from fencepost.storage.sql.quoting import identifier
from fencepost.web.adapters.orms.base import Address
from fencepost.web.data.edits import UniqueConstraint
from fencepost.web.data.obstacles import InternalFailure, Mismatch, NotExamined, UnsupportedStack
from fencepost.web.data.recordings import Snapshot, TableRows, Value
from fencepost.web.data.schemas import (
    THE_COPY,
    OrmSchema,
    PostgresSchema,
    Schema,
    SqliteSchema,
    TableName,
    table_keys,
)
from fencepost.web.execution.database.templates import SchemaGaps, complete_schema

# ruff: noqa: S608 - all names and values are quoted

CreateTables = Callable[[Address], OrmSchema]
"""Lets the ORM create its tables at this address."""

_COLUMNS = f"""
SELECT nspname::text, relname::text, attname::text, format_type(atttypid, NULL), coalesce(
  pg_get_serial_sequence(c.oid::regclass::text, attname),
  (SELECT min(s.oid::regclass::text) FROM pg_attrdef d
   JOIN pg_depend ON classid = 'pg_attrdef'::regclass AND objid = d.oid
   JOIN pg_class s ON s.oid = refobjid AND s.relkind = 'S'
   WHERE (adrelid, adnum) = (c.oid, attnum) AND atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype))
)
FROM pg_attribute JOIN pg_class c ON c.oid = attrelid JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p') AND NOT relispartition AND relnamespace IN ({USER_SCHEMAS})
  AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
  AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')"""

_TABLES_OF_EXTENSIONS = """
SELECT nspname::text, relname::text
FROM pg_depend JOIN pg_class c ON classid = 'pg_class'::regclass AND objid = c.oid
JOIN pg_namespace n ON n.oid = relnamespace WHERE deptype = 'e' AND relkind IN ('r', 'p')"""

_FOREIGN_KEY_CHECKS = """
SELECT nspname::text, relname::text, tgrelid::regclass::text, tgname::text
FROM pg_trigger JOIN pg_class c ON c.oid = tgconstrrelid JOIN pg_namespace n ON n.oid = relnamespace
WHERE tgfoid IN ('"RI_FKey_check_ins"'::regproc, '"RI_FKey_check_upd"'::regproc)"""

_DEPENDENTS = """
WITH RECURSIVE dependents (oid) AS (
  SELECT unnest(ARRAY[{tables}]::regclass[])::oid
  UNION
  SELECT child FROM dependents JOIN (
    SELECT confrelid, conrelid FROM pg_constraint WHERE contype = 'f'
    UNION ALL SELECT inhparent, inhrelid FROM pg_inherits
    UNION ALL SELECT inhrelid, inhparent FROM pg_inherits
  ) AS links (parent, child) ON parent = oid
)
SELECT nspname::text, relname::text
FROM dependents JOIN pg_class USING (oid) JOIN pg_namespace n ON n.oid = relnamespace"""

MAX_GROWTH = 1.5
"""The factor by which a table may outgrow the size that it had without dead rows. Nothing vacuums a copy."""

NUL_SYMBOL = "\N{SYMBOL FOR NULL}"
"""Takes the place of the one character that PostgreSQL cannot store."""

_EPOCH = datetime(1970, 1, 1)  # noqa: DTZ001 - SQLAlchemy stores an interval as the naive time that long after this
_JSON_ESCAPE = re.compile(r"\\u0000|\\.")


class _Column(NamedTuple):
    type: str
    sequence: str | None


class Copies:
    """The copies of one examiner: one for each schema that the tests use. All examiners share ``directory``."""

    def __init__(self, server: Server, directory: Path) -> None:
        self._server = server
        self._directory = directory
        self._databases = Databases(server)
        self._copies: dict[str, Copy] = {}
        self._stack = contextlib.ExitStack()

    def close(self) -> None:
        self._stack.close()

    def copy_for(
        self, snapshot: Snapshot, create_tables: CreateTables, constraints: Sequence[UniqueConstraint] = ()
    ) -> Copy:
        """Return a database with the tables of the snapshot. Its rows are whatever was last loaded."""
        schema = snapshot.schema
        schema_key = _digest(schema)
        key = _digest((schema_key, constraints)) if constraints else schema_key
        if key not in self._copies:
            template = f"{self._server.run_name}_{schema_key}"
            gaps = self._provide_template(template, schema, create_tables)
            name = f"{self._server.run_name}_{key}_{os.getpid()}"
            self._databases.create(name, template=template)
            self._copies[key] = self._stack.enter_context(self._open(name, schema, gaps))
            for constraint in constraints:
                self._copies[key].add_constraint(constraint)
        for other in self._copies.keys() - {key}:  # the server limits the number of connections
            self._copies[other].database.disconnect()
        return self._copies[key]

    def _provide_template(self, name: str, schema: Schema, create_tables: CreateTables) -> SchemaGaps:
        """Create the template unless another examiner has, and return what its schema lacks."""
        # One at a time, even with different schemas: only one session of the role can create an extension.
        with (self._directory / "templates").open("a") as lock, (self._directory / name).open("a+b") as record:
            fcntl.flock(lock, fcntl.LOCK_EX)
            record.seek(0)
            if content := record.read():
                return cast("SchemaGaps", pickle.loads(content))  # noqa: S301 - the directory is private
            orm_schema = self._let_orm_begin(name, schema, create_tables)
            with self._client(name, schema, self._server.connect_as_role) as client:
                gaps = complete_schema(client, schema, orm_schema)
            pickle.dump(gaps, record)
            return gaps

    def _let_orm_begin(self, name: str, schema: Schema, create_tables: CreateTables) -> OrmSchema:
        self._databases.create(name, template=EMPTY_TEMPLATE, in_utf8=True)
        with self._client(name, schema, self._server.connect_as_role) as client:
            for namespace in {table.schema for table in schema.columns}:
                client.query(f"CREATE SCHEMA IF NOT EXISTS {identifier(namespace)}")
        try:
            with self._proxy() as proxy:
                return create_tables(self._address(proxy, name))
        except UnsupportedStack, InternalFailure:
            raise
        except NotExamined as obstacle:
            if isinstance(schema, SqliteSchema):  # only the models know that a CHAR(32) is a UUID
                raise
            self._databases.create(name, template=EMPTY_TEMPLATE, in_utf8=True)
            caveat = f"{THE_COPY} has only the schema of the test database, because the project {obstacle}"
            return OrmSchema([caveat])

    @contextlib.contextmanager
    def _open(self, name: str, schema: Schema, gaps: SchemaGaps) -> Iterator[Copy]:
        connect = functools.partial(self._server.connect, name)
        with self._proxy() as proxy, self._client(name, schema, self._server.connect) as client:
            database = PrivateDatabase(proxy, connect)
            copy = Copy(database, self._address(proxy, name), client, gaps)
            if isinstance(schema, SqliteSchema) and not schema.enforces_foreign_keys:
                copy.tolerate_missing_parents()
            try:
                yield copy
            finally:
                database.disconnect()

    @contextlib.contextmanager
    def _client(self, name: str, schema: Schema, connect_to: Callable[[str], Any]) -> Iterator[Client]:
        """Connect to a database, and configure it, since it does not inherit the settings of its template."""
        settings = ["SET timezone = 'UTC'"]
        if isinstance(schema, PostgresSchema):
            settings.append(f"SET search_path = {schema.search_path}")
        connect = functools.partial(connect_to, name)
        with contextlib.closing(Client(connect, "; ".join([SETTINGS, *settings]))) as client:
            client.query("; ".join(f"ALTER DATABASE {identifier(name)} {setting}" for setting in settings))
            yield client

    def _proxy(self) -> PostgresProxy:
        return PostgresProxy(self._server.login.address, directory=self._directory)

    def _address(self, proxy: PostgresProxy, name: str) -> Address:
        url = self._server.login.url
        host, port = proxy.address.host, proxy.address.port
        return Address(host=host, port=port, user=url.user, password=url.password, database=name)


class Copy:
    """A PostgreSQL database with the schema of the tests, into which the rows of any snapshot can be loaded."""

    def __init__(self, database: PrivateDatabase, address: Address, client: Client, gaps: SchemaGaps) -> None:
        self.database = database
        self.address = address
        self.caveats = gaps.caveats
        self.wrong_types = gaps.wrong_types
        self._client = client
        columns: dict[TableName, dict[str, _Column]] = {}
        for schema, table, column, column_type, sequence in client.query(_COLUMNS):
            columns.setdefault(TableName(schema, table), {})[column] = _Column(column_type, sequence)
        self._keys = table_keys(columns)
        self._names = {key: table.sql for table, key in self._keys.items()}
        self._columns = {key: columns[table] for table, key in self._keys.items()}
        self._of_extensions = set(table_keys(TableName(*row) for row in client.query(_TABLES_OF_EXTENSIONS)).values())
        """Tables such as PostGIS's ``spatial_ref_sys``. They keep their rows, although scenarios pass those on."""
        self._optional_checks: dict[str, list[tuple[str, str]]] = {}
        """The tables and the triggers that check references to a table."""
        self._loaded: dict[str, TableRows] = {}
        self._as_text: dict[str, TableRows] = {}
        """The same rows as a seed has read them. The rows of a contention or a pair are mostly those."""
        self._last_seed: PostgresSeed | None = None
        self._compact_pages: dict[str, int] = {}
        """The sizes of the tables when they were last truncated and filled."""
        self._isolation: Isolation | None = None

    def tolerate_missing_parents(self) -> None:
        """Do not check references to an empty table. A test that has no foreign keys makes up ids for it."""
        for schema, parent, child, trigger in self._client.query(_FOREIGN_KEY_CHECKS):
            self._optional_checks.setdefault(self._keys[TableName(schema, parent)], []).append((child, trigger))

    def add_constraint(self, constraint: UniqueConstraint) -> None:
        """Add a constraint, if the copy has its table. Call this before any rows are loaded."""
        if name := self._names.get(constraint.table):
            key = constraint.key(identifier)
            where = f" WHERE {constraint.condition}" if constraint.condition else ""
            self._client.query(f"TRUNCATE {name} CASCADE; CREATE UNIQUE INDEX ON {name} ({key}){where}")

    def set_default_isolation(self, level: Isolation) -> None:
        """Set the level of later connections. This form takes precedence over what the server has for the role."""
        if level is self._isolation:
            return
        database, setting = identifier(self.address.database), f"default_transaction_isolation = '{level.value}'"
        self._client.query(f"ALTER ROLE {identifier(self.address.user)} IN DATABASE {database} SET {setting}")
        self._isolation = level
        self.database.disconnect()

    @contextlib.contextmanager
    def seeded(self, tables: Mapping[str, TableRows]) -> Iterator[PostgresSeed]:
        """Load these rows, and yield them as a seed."""
        self.load(tables)
        # Only a replay can have changed the schema, and the backend of its seed has then noticed that.
        catalog = self._last_seed.backend.prepare() if self._last_seed else None
        with self.database.seed(catalog) as seed:
            self._last_seed = seed
            for name, table in seed.catalog.tables.items():
                self._as_text[name] = TableRows(table.stored_columns, seed.contents[name])
            yield seed

    def load(self, tables: Mapping[str, TableRows]) -> None:
        """Replace all rows. Most tables are the same from one test to the next, and are left alone."""
        known = self._columns.keys() | self._of_extensions
        if unknown := sorted(name for name, table in tables.items() if table.rows and name not in known):
            raise Mismatch(f"is tested with the table {unknown[0]}, which cannot be created in PostgreSQL")
        wanted = {name: tables.get(name, TableRows((), [])) for name in self._columns}
        truncated = self._with_dependents(self._bloated_tables())
        changed = {name: rows for name, rows in wanted.items() if name in truncated or not self._holds(name, rows)}
        statements = [statement for name, table in changed.items() for statement in self._switch_checks(name, table)]
        if truncated:
            statements.append(f"TRUNCATE {', '.join(self._names[name] for name in truncated)}")
        statements += [statement for name, table in changed.items() for statement in self._replacement(name, table)]
        try:
            self._client.query("; ".join([DISABLE_TRIGGERS, *statements]))
        except QueryFailed as error:
            raise Mismatch(f"is tested with rows that PostgreSQL does not accept ({error})") from None
        self._loaded |= changed
        for name in changed:
            self._as_text.pop(name, None)
        if truncated:
            self._compact_pages |= {name: pages for name, pages in self._pages().items() if name in truncated}

    def query(self, sql: str) -> list[tuple[Any, ...]]:
        """Read what is committed, outside of any schedule."""
        return self._client.query(sql)

    def _holds(self, name: str, table: TableRows) -> bool:
        return table in (self._loaded.get(name), self._as_text.get(name))

    def _pages(self) -> dict[str, int]:
        counts = page_counts(self._client.query)
        return {key: counts.get(table, 0) for table, key in self._keys.items()}

    def _bloated_tables(self) -> set[str]:
        limits = {name: MAX_GROWTH * max(self._compact_pages.get(name, 0), 1) for name in self._names}
        return {name for name, pages in self._pages().items() if pages > limits[name]}

    def _with_dependents(self, names: Collection[str]) -> set[str]:
        """Add the tables that refer to these, or share an inheritance tree with them, as TRUNCATE demands."""
        if not names:
            return set()
        tables = ", ".join(literal(self._names[name]) for name in names)
        found = [TableName(*row) for row in self._client.query(_DEPENDENTS.format(tables=tables))]
        return {self._keys[table] for table in found if table in self._keys}

    def _switch_checks(self, name: str, table: TableRows) -> Iterator[str]:
        are_enabled = name not in self._loaded or bool(self._loaded[name].rows)
        if are_enabled != bool(table.rows):
            for child, trigger in self._optional_checks.get(name, ()):
                yield f"ALTER TABLE {child} {'DISABLE' if are_enabled else 'ENABLE'} TRIGGER {identifier(trigger)}"

    def _replacement(self, key: str, table: TableRows) -> Iterator[str]:
        name, columns = self._names[key], self._columns[key]
        yield f"DELETE FROM {name}"
        if not table.rows:  # its ids must not depend on the rows that the copy has had before
            yield from (
                f"SELECT setval({literal(each.sequence)}, 1, false)" for each in columns.values() if each.sequence
            )
            return
        stored = {place: column for place, column in enumerate(table.columns) if column in columns}
        types = {place: columns[column].type for place, column in stored.items()}
        rows = [[literal_for(row[place], types[place]) for place in stored] for row in table.rows]
        yield insert_statement(name, stored.values(), rows)
        for column in stored.values():
            if sequence := columns[column].sequence:
                yield f"SELECT setval({literal(sequence)}, greatest(max({identifier(column)}), 1)) FROM {name}"


def _digest(value: object) -> str:
    return hashlib.blake2b(repr(value).encode(), digest_size=6).hexdigest()


def literal_for(value: Value, column_type: str) -> str:
    """Return a value of a snapshot as a literal. PostgreSQL reads most of what SQLite stores as it is.

    ``column_type`` is the name that PostgreSQL shows for the type, without a length.
    """
    if value is None or (value == "null" and column_type.endswith("[]")):
        return literal(None)
    return literal(_text(value, column_type).replace("\0", NUL_SYMBOL))


def _text(value: str | bytes | float, column_type: str) -> str:
    if isinstance(value, bytes):
        return _binary(value, column_type)
    if column_type == "interval":
        return _interval(value)
    if column_type == "boolean" and not isinstance(value, str):
        return str(bool(value))
    text = str(value)
    if column_type == "bytea" and not text.startswith("\\x"):
        return _binary(text.encode(), column_type)
    if column_type == "jsonb":
        return _JSON_ESCAPE.sub(lambda escape: NUL_SYMBOL if escape[0] == r"\u0000" else escape[0], text)
    if column_type.endswith("[]") and text.startswith("["):
        with contextlib.suppress(ValueError):  # an array of PostgreSQL may begin with its bounds
            return _array(json.loads(text))
    return text


def _binary(value: bytes, column_type: str) -> str:
    if column_type == "bytea":
        return f"\\x{value.hex()}"
    if column_type == "uuid":
        return value.hex()
    return value.decode(errors="replace")


def _interval(value: str | float) -> str:
    if not isinstance(value, str):
        span = timedelta(microseconds=value)  # as Django stores it
    else:
        try:
            span = datetime.fromisoformat(value) - _EPOCH
        except ValueError:
            return value
    return f"{span.days} days {span.seconds} seconds {span.microseconds} microseconds"


def _array(value: object) -> str:
    """Return the text of an array. SQLite has no arrays, so applications store them there as JSON."""
    if isinstance(value, list):
        return f"{{{','.join(map(_array, value))}}}"
    if value is None:
        return "NULL"
    text = value if isinstance(value, str) else json.dumps(value)
    escaped = text.replace("\\", "\\\\").replace('"', '\\"')
    return f'"{escaped}"'
