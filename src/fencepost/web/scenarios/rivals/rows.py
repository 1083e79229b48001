"""The rows of a seed as a graph, and what one request has done with them."""

import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from decimal import Decimal
from functools import cached_property
from typing import NamedTuple, Self

from fencepost.races.observations import TableRow
from fencepost.schedules.footprints import Region
from fencepost.storage.database import GENERATED_IDS, Contents, Row
from fencepost.storage.sql.catalog import Comparison, ForeignKey, Table
from fencepost.storage.sql.effects import Effects
from fencepost.storage.sql.queries.values import NULL
from fencepost.web.data.recordings import TableRows
from fencepost.web.data.translation import Translation
from fencepost.web.execution.changes import NUMBER, row_key
from fencepost.web.execution.names import is_time_of_last_use
from fencepost.web.execution.testbed import RequestRun, queried_by

Cells = dict[str, str | None]

_AGGREGATE = re.compile(r"\b(count|sum)\(", re.IGNORECASE)


class Measure(NamedTuple):
    """What a request may use up: the number in a column, or else the room for rows in a table."""

    table: str
    column: str = ""

    def __str__(self) -> str:
        return f"{self.table}.{self.column}" if self.column else self.table


class RowGraph:
    """An immutable set of rows, which are linked by their foreign keys."""

    def __init__(self, tables: Mapping[str, Table], contents: Contents) -> None:
        self.tables = tables
        self._contents = contents
        self._indexes: dict[tuple[str, tuple[str, ...]], dict[Row, list[TableRow]]] = {}

    @classmethod
    def before(cls, run: RequestRun) -> Self:
        seed = run.testbed.seed
        return cls(seed.catalog.tables, seed.contents)

    def with_added(self, added: Sequence[TableRow]) -> RowGraph:
        contents = {name: list(rows) for name, rows in self._contents.items()}
        for row in added:
            contents[row.table].append(row.values)
        return RowGraph(self.tables, contents)

    def without(self, removed: Collection[TableRow]) -> RowGraph:
        tables = {row.table for row in removed}
        kept = {name: [row.values for row in self.of(name) if row not in removed] for name in tables}
        return RowGraph(self.tables, self._contents | kept)

    def with_replaced(self, old: TableRow, new: TableRow) -> RowGraph:
        rows = [new.values if values == old.values else values for values in self._contents[old.table]]
        return RowGraph(self.tables, self._contents | {old.table: rows})

    def as_tables(self) -> dict[str, TableRows]:
        return {name: TableRows(table.stored_columns, self._contents[name]) for name, table in self.tables.items()}

    def of(self, table: str) -> list[TableRow]:
        return [TableRow(table, values) for values in self._contents[table]]

    def count(self, table: str) -> int:
        return len(self._contents[table])

    def translated(self, row: TableRow, translation: Translation) -> TableRow:
        values = (
            None if value is None else translation.get(f"{row.table}.{column}", {}).get(value, value)
            for column, value in self.cells(row).items()
        )
        return TableRow(row.table, tuple(values))

    def cells(self, row: TableRow) -> Cells:
        return dict(zip(self.tables[row.table].stored_columns, row.values, strict=True))

    def changed_cells(self, old: TableRow, new: TableRow) -> Cells:
        before = self.cells(old)
        return {column: value for column, value in self.cells(new).items() if value != before[column]}

    def edited(self, row: TableRow, cells: Mapping[str, str]) -> TableRow:
        return TableRow(row.table, tuple({**self.cells(row), **cells}.values()))

    def numbers(self, row: TableRow) -> dict[str, Decimal]:
        cells = self.cells(row)
        return {
            column: Decimal(value)
            for column in self.quantity_columns(row.table)
            if (value := cells[column]) is not None and NUMBER.fullmatch(value)
        }

    def quantity_columns(self, name: str) -> Iterator[str]:
        """Yield the columns of a table that may hold a number, and are no part of a key."""
        table = self.tables[name]
        keys = self.references(name).union(*(unique.columns for unique in table.unique_keys))
        for column in table.columns:
            may_be_number = column.comparison in (Comparison.INTEGER, None) and not column.is_computed
            if may_be_number and column.name not in keys:
                yield column.name

    def values(self, row: TableRow, columns: Sequence[str]) -> Row:
        return tuple(map(self.cells(row).get, columns))

    def key(self, row: TableRow) -> tuple[str, Row]:
        return row.table, self.values(row, row_key(self.tables[row.table]))

    def is_one_to_one(self, table: str, key: ForeignKey) -> bool:
        return any(unique.columns == key.columns for unique in self.tables[table].unique_keys)

    def is_single(self, region: Region) -> bool:
        """Return whether a region names a unique key, and so has at most one row."""
        named = dict(region.where).keys()
        return any(key.is_exact and set(key.columns) <= named for key in self.tables[region.name].unique_keys)

    def references(self, table: str) -> set[str]:
        """Return the columns that are part of a foreign key."""
        return {column for key in self.tables[table].foreign_keys for column in key.columns}

    @cached_property
    def links(self) -> list[tuple[str, str]]:
        """Each ``table.column`` of a foreign key, and the one that it refers to."""
        return [
            (f"{name}.{column}", f"{key.parent}.{parent_column}")
            for name, table in self.tables.items()
            for key in table.foreign_keys
            for column, parent_column in zip(key.columns, key.parent_columns, strict=True)
        ]

    def parents(self, row: TableRow) -> Iterator[tuple[ForeignKey, TableRow]]:
        """Yield the rows of the seed that a row refers to. It may be a new one."""
        for key in self.tables[row.table].foreign_keys:
            for parent in self.find(key.parent, key.parent_columns, self.values(row, key.columns)):
                yield key, parent

    def children(self, row: TableRow, table: str, key: ForeignKey) -> list[TableRow]:
        """Return the rows that refer to a row through this foreign key of that table."""
        if key.parent != row.table:
            return []
        return self.find(table, key.columns, self.values(row, key.parent_columns))

    def within(self, region: Region) -> list[TableRow]:
        return [row for row in self.of(region.name) if self.is_within(row, region)]

    def named_parents(self, region: Region) -> Iterator[TableRow]:
        """Yield the parents that all rows of a region have, such as the drum for ``WHERE drum_id = 1``."""
        where = dict(region.where)
        for key in self.tables[region.name].foreign_keys:
            if set(key.columns) <= where.keys():
                pairs = zip(key.parent_columns, map(where.__getitem__, key.columns), strict=True)
                yield from self.within(Region(key.parent, frozenset(pairs)))

    def is_within(self, row: TableRow, region: Region) -> bool:
        if row.table != region.name:
            return False
        cells = self.cells(row)
        return all(is_spelled(cells.get(column), text) for column, text in region.where)

    def find(self, table: str, columns: tuple[str, ...], values: Row) -> list[TableRow]:
        if (table, columns) not in self._indexes:
            index = self._indexes[table, columns] = defaultdict(list)
            for row in self.of(table):
                index[self.values(row, columns)].append(row)
        return [] if None in values else self._indexes[table, columns].get(values, [])


def reachable[NodeT](roots: Iterable[NodeT], neighbors: Callable[[NodeT], Iterable[NodeT]]) -> dict[NodeT, None]:
    """Return the nodes that can be reached from the roots, as an ordered set."""
    pending = list(roots)
    found: dict[NodeT, None] = {}
    for node in pending:
        if node not in found:
            found[node] = None
            pending += neighbors(node)
    return found


def is_generated_id(value: str | None) -> bool:
    return value is not None and value.isdecimal() and int(value) in GENERATED_IDS


def has_generated_id(region: Region) -> bool:
    """Return whether a region is a row that the request has just created, or the children of one."""
    return any(is_generated_id(text) for _, text in region.where)


def is_spelled(value: str | None, text: str) -> bool:
    """Return whether a region has this text for a value."""
    return text == NULL if value is None else text in spellings_of(value)


def spellings_of(value: str) -> tuple[str, ...]:
    """Return the ways to write a value. A region quotes a string, and writes a UUID without hyphens."""
    return value, f"'{value}'", value.replace("-", "")


@dataclass(frozen=True, kw_only=True)
class Usage:
    """What a request does when it runs by itself. Sessions, logs and times of last use are left out."""

    statements: Sequence[Effects]
    inserted: Sequence[TableRow] = ()
    changed: Mapping[TableRow, TableRow | None] = field(default_factory=dict)
    """The new version of each row of the seed that has changed, or None if it was deleted."""
    aggregated_tables: frozenset[str] = frozenset()
    """The tables of the statements that count rows, or add them up."""

    @classmethod
    def of(cls, run: RequestRun, rows: RowGraph) -> Self:
        tables = {change.table for change in run.changes if not is_time_of_last_use(change)}
        added = [row for row in run.observation.added if row.table in tables]
        by_key = {rows.key(row): row for row in added}
        changed = {old: by_key.get(rows.key(old)) for old in run.observation.removed if old.table in tables}
        updated = set(changed.values())
        aggregates = [statement for statement in run.statements if _AGGREGATE.search(statement.request.text)]
        return cls(
            statements=[statement.effects for statement in run.statements if statement.effects.regions],
            inserted=[row for row in added if row not in updated],
            changed=changed,
            aggregated_tables=frozenset(table for each in aggregates for table in each.effects.tables),
        )

    @property
    def regions(self) -> list[Region]:
        """All regions that the request touches, in order."""
        return [region for effects in self.statements for region in sorted(effects.regions, key=_region_order)]

    @cached_property
    def reads(self) -> set[Region]:
        return {region for effects in self.statements for region in queried_by(effects)}

    @cached_property
    def read_tables(self) -> set[str]:
        return {region.name for region in self.reads}

    @cached_property
    def checked_tables(self) -> set[str]:
        """The tables that it reads before it writes them, or counts at any time, since it can still roll back."""
        read: set[str] = set()
        checked = set(self.aggregated_tables)
        for effects in self.statements:
            read |= {region.name for region in queried_by(effects)}
            checked |= read & effects.written_tables
        return checked

    @property
    def written(self) -> list[TableRow]:
        """The new rows, and the new versions of others."""
        return [*self.inserted, *filter(None, self.changed.values())]


def _region_order(region: Region) -> tuple[str, list[tuple[str, str]]]:
    return region.name, sorted(region.where)
