"""What the analysis of a statement needs to know about the schema.

Names are spelled as the server stores them, without quotes. Where the dialect ignores case, the analysis does, too.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, auto

from fencepost.schedules.clock import TimeUse
from fencepost.storage.sql.dialects import Dialect

CLOCK_FUNCTIONS = {
    **dict.fromkeys(("now", "transaction_timestamp", "current_timestamp", "current_time"), TimeUse.TRANSACTION_TIME),
    **dict.fromkeys(("localtimestamp", "localtime"), TimeUse.TRANSACTION_TIME),
    **dict.fromkeys(("statement_timestamp", "clock_timestamp", "timeofday", "uuidv7"), TimeUse.SERVER_READING),
}
"""PostgreSQL's built-in functions that tell the time of day."""


class Comparison(Enum):
    """A type for which the text of two literals tells whether they are equal."""

    INTEGER = auto()
    """``smallint``, ``integer`` and ``bigint``. In SQLite, a column with INTEGER affinity."""
    TEXT = auto()
    """``text`` and ``varchar`` with a deterministic collation. In SQLite, TEXT affinity with the BINARY collation."""
    UUID = auto()


@dataclass(frozen=True, slots=True)
class Column:
    name: str
    comparison: Comparison | None = None
    """None for every other type, and if in doubt."""
    sequence: str | None = None
    """The sequence from which its default draws, as ``schema.name``. For a rowid, any name that is unique to it."""
    is_nullable: bool = True
    is_computed: bool = False
    """Whether it is ``GENERATED ALWAYS AS (expression)``."""
    holds_times: bool = False
    """Whether its type has a time of day."""
    default_clock: TimeUse | None = None
    """How its default reads the clock, if it does."""


@dataclass(frozen=True, slots=True)
class UniqueKey:
    """A primary key, a unique index or an exclusion constraint."""

    columns: tuple[str, ...]
    """Two rows collide only if these are equal. Leave out expressions, and columns that the index compares its way."""
    is_exact: bool = True
    """Whether these values identify at most one row. False if it is partial or deferrable, or if a part is left out."""


@dataclass(frozen=True, slots=True)
class ForeignKey:
    columns: tuple[str, ...]
    parent: str
    """The parent's key in ``Catalog.tables``."""
    parent_columns: tuple[str, ...]
    cascades: bool = True
    """False if both of its actions are NO ACTION or RESTRICT, so that a change of the parent changes no child."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Table:
    name: str
    schema: str = ""
    columns: tuple[Column, ...] = ()
    """In the order of their definition."""
    unique_keys: tuple[UniqueKey, ...] = ()
    foreign_keys: tuple[ForeignKey, ...] = ()
    indexes: frozenset[str] = frozenset()
    """Their names, so that ``CREATE INDEX IF NOT EXISTS`` is known to change nothing."""
    has_opaque_writes: bool = False
    """Whether a write may do more than it says.

    The causes are triggers, a foreign key with ``SET DEFAULT``, SQLite's ``ON CONFLICT REPLACE``, a default that
    computes with ``nextval``, and defaults, constraints or indexes that call one of ``Catalog.functions``.
    """
    is_opaque: bool = False
    """Whether even a read may: it has rules or policies, is virtual or foreign, or takes part in inheritance."""

    @property
    def stored_columns(self) -> tuple[str, ...]:
        """The names of the columns to which an INSERT can assign."""
        return tuple(column.name for column in self.columns if not column.is_computed)

    def column(self, name: str) -> Column | None:
        return next((column for column in self.columns if column.name == name), None)


@dataclass(frozen=True, slots=True)
class Catalog:
    dialect: Dialect
    tables: Mapping[str, Table]
    """The tables of all schemas. The key is the name of their regions: ``name``, or ``schema.name`` if need be."""
    views: frozenset[str] = frozenset()
    """The names of all other relations that can be queried, in any schema, since one may hide a table."""
    schemas: frozenset[str] = frozenset()
    """The schemas in which a table can be created, even if they are empty. Leave it empty for SQLite."""
    functions: frozenset[str] = frozenset()
    """The names of the user's and the extensions' functions and aggregates that may access the database."""
    operators: frozenset[str] = frozenset()
    """The symbols of the operators, and the names of the types with casts or constraints, that call such a function."""
    atomic_procedures: frozenset[str] = frozenset()
    """The names of the procedures that never end their transaction."""
