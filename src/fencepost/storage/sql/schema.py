"""Looks things up in a catalog as the server would."""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping
from dataclasses import replace

from fencepost.schedules.footprints import Region
from fencepost.storage.sql.catalog import Catalog, Column, Comparison, ForeignKey, Table
from fencepost.storage.sql.dialects import Dialect, lower
from fencepost.storage.sql.effects import NEW
from fencepost.storage.sql.tokens import NotUnderstood


def sequence_region_name(sequence: str) -> str:
    """Return the same name however a sequence is spelled. If two sequences share it, that only costs schedules."""
    name = lower(sequence).replace('"', "").rpartition(".")[2].strip()
    return f"(sequence {name})"


class Schema:
    """A table is identified by its key in ``Catalog.tables``. All other names are folded."""

    def __init__(self, catalog: Catalog, generated_ids: Mapping[str, range]) -> None:
        self.dialect = catalog.dialect
        self.tables = {key: _fold_table(table, self.dialect) for key, table in catalog.tables.items()}
        self.generated_ids = generated_ids
        self.identity: Hashable = (catalog.dialect, *catalog.tables.items(), catalog.views, *generated_ids.items())
        """Two schemas with the same identity and the same ``reassigned`` give the same answers."""
        self.reassigned: frozenset[tuple[str, str]] = frozenset()
        """The table and the name of each column that a statement has been seen to change."""
        self._views = {self.dialect.fold(view) for view in catalog.views}
        self._keys: dict[str, list[str]] = defaultdict(list)
        self._children: dict[str, list[tuple[str, ForeignKey]]] = defaultdict(list)
        self._sequence_users: dict[str, set[str]] = defaultdict(set)
        for key, table in self.tables.items():
            self._keys[table.name].append(key)
            for foreign_key in table.foreign_keys:
                self._children[foreign_key.parent].append((key, foreign_key))
            for column in table.columns:
                if column.sequence:
                    self._sequence_users[sequence_region_name(column.sequence)].add(key)

    def has_relation(self, name: str) -> bool:
        return name in self._keys or name in self._views

    def find(self, name: str, schema: str = "") -> str:
        """Return the key of a table. The search path is not known, so a name without a schema must be unique."""
        keys = self._keys.get(name, [])
        if schema:
            keys = [key for key in keys if schema == (self.tables[key].schema or "main")]
        if len(keys) != 1 or (not schema and name in self._views):
            raise NotUnderstood
        return keys[0]

    def readable(self, key: str) -> Table:
        table = self.tables.get(key)
        if table is None or table.is_opaque:
            raise NotUnderstood
        return table

    def writable(self, key: str) -> Table:
        table = self.readable(key)
        if table.has_opaque_writes:
            raise NotUnderstood
        return table

    def children(self, key: str) -> list[tuple[str, ForeignKey]]:
        """Return the foreign keys that refer to a table, each with the key of its own table."""
        return self._children.get(key, [])

    def is_shared(self, sequence: str) -> bool:
        """Return whether several tables draw from a sequence."""
        return len(self._sequence_users[sequence_region_name(sequence)]) > 1

    def draws_fresh_ids(self, column: Column) -> bool:
        """Return whether no statement can name the next id of a column."""
        return column.sequence in self.generated_ids and column.comparison is Comparison.INTEGER

    def as_generated(self, rows: Region) -> Region | None:
        """If a region names a generated id, return it with ``NEW`` in its place."""
        for name, value in rows.where:
            column = self.tables[rows.name].column(name)
            ids = self.generated_ids.get(column.sequence or "", ()) if column else ()
            if value.isdecimal() and int(value) in ids:
                return Region(rows.name, rows.where - {(name, value)} | {(name, NEW)})
        return None

    def origins(self, key: str, name: str, seen: frozenset[tuple[str, str]] = frozenset()) -> Iterator[str]:
        """Yield the sequences whose ids a column holds, as its own or through foreign keys."""
        table = self.tables.get(key)
        column = table.column(name) if table else None
        if table is None or column is None or (key, name) in seen:
            return
        if column.sequence:
            yield column.sequence
        for foreign_key in table.foreign_keys:
            for own, referenced in zip(foreign_key.columns, foreign_key.parent_columns, strict=False):
                if own == name:
                    yield from self.origins(foreign_key.parent, referenced, seen | {(key, name)})


def _fold_table(table: Table, dialect: Dialect) -> Table:
    if not dialect.ignores_case:
        return table

    def fold(names: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(map(dialect.fold, names))

    return replace(
        table,
        name=dialect.fold(table.name),
        schema=dialect.fold(table.schema),
        columns=tuple(replace(column, name=dialect.fold(column.name)) for column in table.columns),
        unique_keys=tuple(replace(key, columns=fold(key.columns)) for key in table.unique_keys),
        foreign_keys=tuple(
            replace(key, columns=fold(key.columns), parent_columns=fold(key.parent_columns))
            for key in table.foreign_keys
        ),
        indexes=frozenset(map(dialect.fold, table.indexes)),
    )
