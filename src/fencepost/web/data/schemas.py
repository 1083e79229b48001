"""The schema of the test's database, and what an ORM knows beyond it. All of it can be pickled."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.storage.sql.quoting import identifier

THE_COPY = "the PostgreSQL copy of the database"
"""What a caveat calls it."""


def missing_extension(name: str) -> str:
    """Return the caveat for an extension that the server does not have."""
    return f"{THE_COPY} lacks the extension {name}; set FENCEPOST_DATABASE to a server that has it"


class TableName(NamedTuple):
    schema: str
    name: str

    @property
    def sql(self) -> str:
        return identifier(self.schema, self.name)


def table_keys(tables: Iterable[TableName]) -> dict[TableName, str]:
    """Name the tables as the catalog of a race does: with their schema only where that is needed."""
    tables = list(tables)
    counts = Counter(table.name for table in tables)
    return {table: table.name if counts[table.name] == 1 else ".".join(table) for table in tables}


class SchemaObject(NamedTuple):
    """The statements that create one object in the copy, unless that has it already."""

    subject: str
    """A description, such as ``the trigger audit on orders``."""
    statements: tuple[str, ...] = ()
    """Alternatives, the best first. There is none if the object cannot be expressed in PostgreSQL."""


@dataclass(frozen=True)
class PostgresSchema:
    columns: Mapping[TableName, tuple[str, ...]] = field(default_factory=dict)
    search_path: str = "public"
    definitions: Sequence[SchemaObject] = ()
    special_types: Mapping[tuple[TableName, str], str] = field(default_factory=dict)
    """The types that are not built into PostgreSQL, by table and column."""


class SqliteColumn(NamedTuple):
    name: str
    type: str
    is_required: bool
    default: str | None
    place_in_key: int
    """Its position in the primary key, from 1, or 0 if it is no part of that."""


class SqliteForeignKey(NamedTuple):
    columns: tuple[str, ...]
    parent: str
    parent_columns: tuple[str, ...]
    """The columns that it refers to. Empty for the primary key."""
    on_update: str
    on_delete: str


class SqliteTable(NamedTuple):
    sql: str
    columns: tuple[SqliteColumn, ...]
    unique_constraints: tuple[tuple[str, ...], ...]
    foreign_keys: tuple[SqliteForeignKey, ...]


class SqliteObject(NamedTuple):
    """An index, a view, a trigger or a virtual table."""

    kind: str
    name: str
    table: TableName
    sql: str


@dataclass(frozen=True)
class SqliteSchema:
    tables: Mapping[TableName, SqliteTable]
    objects: Sequence[SqliteObject]
    enforces_foreign_keys: bool

    @property
    def columns(self) -> dict[TableName, tuple[str, ...]]:
        return {name: tuple(column.name for column in table.columns) for name, table in self.tables.items()}


Schema = PostgresSchema | SqliteSchema


@dataclass
class OrmSchema:
    """What an ORM contributes to the copy. SQLite does not know, for example, that a CHAR(32) is a UUID."""

    caveats: list[str] = field(default_factory=list)
    has_migrated: bool = False
    """Whether the tables that the ORM has created are those of production, so that nothing must be added to them."""
    column_types: dict[tuple[TableName, str], str] = field(default_factory=dict)
    column_defaults: dict[tuple[TableName, str], str] = field(default_factory=dict)
    unique_names: dict[tuple[TableName, frozenset[str]], str] = field(default_factory=dict)
    """The names of unique constraints, by their columns."""
    prerequisites: list[SchemaObject] = field(default_factory=list)
    """Types and sequences."""
    constraints: dict[str, SchemaObject] = field(default_factory=dict)
    """The constraints that are different in PostgreSQL, or exist only there, by their names."""
