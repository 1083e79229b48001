"""Describes what an execution has done to the rows, cell by cell, and without sessions."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from enum import StrEnum

from fencepost.races.normalization import State
from fencepost.storage.sql.catalog import Catalog, Comparison, Table
from fencepost.web.data.recordings import SESSION_TABLES

TIME = "<time>"
NULL = "NULL"
NUMBER = re.compile(r"-?\d+(\.\d+)?")
DATE = re.compile(r"\d{4}-\d\d-\d\d( \d\d:\d\d:\d\d)?")
"""A day, or a time that does not simply come from the clock; see ``dates.py``."""

_RANDOM = re.compile(r"<new>|<volatile>")
_PATH_IN_COLUMN = re.compile(r"[.\[].*", re.DOTALL)


class ChangeType(StrEnum):
    INSERT = "insert"
    UPDATE = "update"
    DELETE = "delete"


@dataclass(frozen=True, order=True)
class Change:
    """A new row, a deleted row, or a changed cell."""

    verb: ChangeType
    table: str
    row: str = ""
    """The key of an existing row, such as ``id=1``."""
    column: str = ""
    before: str = ""
    after: str = ""
    """The new value of a cell, or all values of a new row."""
    is_reference: bool = field(default=False, compare=False)
    """Whether the column is part of a foreign key."""
    content: Mapping[str, str] = field(default_factory=dict, compare=False)
    """The cells of a new row, without its generated key, its references, its times and its NULLs."""
    numbers: frozenset[str] = field(default=frozenset(), compare=False)
    """The cells of that content which are numbers, and not just texts of digits."""
    parents: frozenset[tuple[str, str]] = field(default=frozenset(), compare=False)
    """The table and the key of each row that a new row refers to."""

    @property
    def name(self) -> str:
        """Its ``table.column``, or the table of a whole row. The keys within JSON are data, and are left out."""
        column = column_of(self.column)
        return f"{self.table}.{column}" if column else self.table

    @property
    def cell(self) -> tuple[str, str, str]:
        return self.table, self.row, self.column

    @property
    def is_numeric(self) -> bool:
        return self.verb is ChangeType.UPDATE and not self.is_reference and bool(NUMBER.fullmatch(self.after))

    @property
    def is_date(self) -> bool:
        return self.verb is ChangeType.UPDATE and bool(DATE.fullmatch(self.after))

    @property
    def is_quantity(self) -> bool:
        """Whether the new value is one to which code may add."""
        return self.is_numeric or self.is_date

    @property
    def is_timestamp(self) -> bool:
        return self.verb is ChangeType.UPDATE and self.after == TIME

    @property
    def is_random(self) -> bool:
        """Whether the new value differs in each run, as a token or a salted hash does."""
        return not self.is_reference and is_random(self.after)


Changes = Counter[Change]


def changes_of(state: State, catalog: Catalog) -> Changes:
    """Return the changes that lead to a state. A time from the clock counts only by whether it is set."""
    changes: Changes = Counter()
    for name in {row.table for row in state.added + state.removed} - SESSION_TABLES:
        added = [dict(row.cells) for row in state.added.elements() if row.table == name]
        removed = [dict(row.cells) for row in state.removed.elements() if row.table == name]
        changes.update(_table_changes(name, catalog.tables[name], added, removed))
    return changes


def inserted_tables(changes: Changes) -> Counter[str]:
    return Counter(change.table for change in changes.elements() if change.verb is ChangeType.INSERT)


def without_values(changes: Changes) -> Changes:
    return Counter(Change(change.verb, *change.cell) for change in changes.elements())


def without_times(changes: Changes) -> Changes:
    return Counter(change for change in changes.elements() if not change.is_timestamp)


def distance(one: Changes, other: Changes) -> int:
    return ((one - other) + (other - one)).total()


def is_random(text: str) -> bool:
    return bool(_RANDOM.search(text))


def name_of_row(cells: Mapping[str, str], key: Iterable[str]) -> str:
    """Return the key of a row as text, as in ``Change.row``."""
    return _describe((column, cells.get(column, "")) for column in key)


def column_of(path: str) -> str:
    """Return ``settings`` for ``settings.theme``, which is a part of the JSON in that column."""
    return _PATH_IN_COLUMN.sub("", path)


def row_key(table: Table) -> tuple[str, ...]:
    """Return the unique key that comes first in the table, which is nearly always the primary key."""
    columns = table.stored_columns
    keys = [key.columns for key in table.unique_keys if key.is_exact and set(key.columns) <= set(columns)]
    return min(keys, key=lambda key: (key != ("id",), columns.index(key[0])), default=columns)


def _table_changes(
    name: str, table: Table, added: list[dict[str, str]], removed: Iterable[dict[str, str]]
) -> Iterator[Change]:
    key = row_key(table)
    references = {column for each in table.foreign_keys for column in each.columns}
    for old in removed:
        row = name_of_row(old, key)
        new = next((cells for cells in added if all(cells.get(column) == old.get(column) for column in key)), None)
        if new is None:
            yield Change(ChangeType.DELETE, name, row)
            continue
        added.remove(new)
        for path in old.keys() | new.keys():
            if old.get(path) != new.get(path):
                yield Change(
                    ChangeType.UPDATE, name, row, path, old.get(path, NULL), new.get(path, NULL), path in references
                )
    texts = {column.name for column in table.columns if column.comparison is Comparison.TEXT}
    for cells in added:
        ignored = references | {column for column in key if len(key) == 1 and is_random(cells.get(column, ""))}
        content = {path: text for path, text in cells.items() if path not in ignored and text not in (NULL, TIME, "")}
        numbers = frozenset(path for path, text in content.items() if path not in texts and NUMBER.fullmatch(text))
        parents = frozenset(_parents(table, cells))
        yield Change(
            ChangeType.INSERT, name, after=_describe(cells.items()), content=content, numbers=numbers, parents=parents
        )


def _parents(table: Table, cells: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    for key in table.foreign_keys:
        values = [cells.get(column, NULL) for column in key.columns]
        if NULL not in values:
            yield key.parent, _describe(zip(key.parent_columns, values, strict=True))


def _describe(cells: Iterable[tuple[str, str]]) -> str:
    return ", ".join(f"{path}={text}" for path, text in cells)
