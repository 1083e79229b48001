"""Describes what an execution has done to the rows, cell by cell, and without what cannot matter."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from enum import StrEnum

from fencepost.backends.sql.catalog import Catalog, Table
from fencepost.races.normalization import MaskedRow, State
from fencepost.web.records import SESSION_TABLES

TIME = "<time>"
NULL = "NULL"

_TIME = re.compile(r"<now[^>]*>|\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d(?::?\d\d)?)?")
_NUMBER = re.compile(r"-?\d+(\.\d+)?")
_STATISTIC = re.compile(r"(^|_)(views?|hits?|visits?|clicks?|impressions?|searches|additions|login_count)($|_)")
_ACTIVITY = re.compile(r"last|updated|modified|changed|edited|seen|accessed|viewed|visited", re.IGNORECASE)
_POSITION = re.compile(r"(^|(?<=, ))(position|ordering|_?order|(sort|display)_?(order|index|key))=-?[\d.]+(?=, |$)")
# The lookbehinds keep out the words that merely end in "log": catalog, blog, dialog and backlog.
_LOG_TABLE = re.compile(
    r"(^|_)[a-z]*(?<!cata)(?<!b)(?<!dia)(?<!back)log(s|entry|_entries)?$|audit|histor"
    r"|(^|_)(activity|activities|notifications?)$|_(e?mails?|revisions?|versions?)$",
    re.IGNORECASE,
)


class Verb(StrEnum):
    INSERT = "insert"
    UPDATE = "update"
    DELETE = "delete"


@dataclass(frozen=True, order=True)
class Change:
    """A new row, a deleted row, or a changed cell."""

    verb: Verb
    table: str
    row: str = ""
    """The key of an existing row, such as ``id=1``."""
    column: str = ""
    before: str = ""
    after: str = ""
    """For a new row, all of its values."""

    @property
    def cell(self) -> tuple[str, str, str]:
        return self.table, self.row, self.column

    @property
    def is_numeric(self) -> bool:
        is_reference = self.column.endswith("_id")
        return self.verb is Verb.UPDATE and not is_reference and bool(_NUMBER.fullmatch(self.after))

    @property
    def is_statistic(self) -> bool:
        return self.is_numeric and bool(_STATISTIC.search(self.column))

    @property
    def is_timestamp(self) -> bool:
        return self.verb is Verb.UPDATE and self.after == TIME

    @property
    def is_activity(self) -> bool:
        """Whether it only records when a row was last used. Any other time may be a flag, as ``accepted_at`` is."""
        return self.is_timestamp and bool(_ACTIVITY.search(self.column))


Changes = Counter[Change]


def changes_of(state: State, catalog: Catalog) -> Changes:
    """Leave out sessions and new entries in logs. A time counts only by whether it is set."""
    changes: Changes = Counter()
    for name in {row.table for row in state.added + state.removed} - SESSION_TABLES:
        added = [_cells(row) for row in state.added.elements() if row.table == name]
        removed = [_cells(row) for row in state.removed.elements() if row.table == name]
        table = catalog.tables[name]
        found = _table_changes(name, row_key(table), added, removed)
        changes.update(change for change in found if not (change.verb is Verb.INSERT and is_log(table)))
    return changes


def is_log(table: Table) -> bool:
    """Return whether a table only records what has happened, so that a row more or less does no harm."""
    is_of_continuum = table.name == "transaction" and table.column("issued_at") is not None  # a versioning library
    return is_of_continuum or bool(_LOG_TABLE.search(table.name))


def inserted_tables(changes: Changes) -> Counter[str]:
    return Counter(change.table for change in changes.elements() if change.verb is Verb.INSERT)


def without_values(changes: Changes) -> Changes:
    return Counter(Change(change.verb, *change.cell) for change in changes.elements())


def without_positions(changes: Changes) -> Changes:
    """Leave out where in a sorted list each new row stands."""
    return Counter(replace(change, after=_POSITION.sub("", change.after)) for change in changes.elements())


def distance(one: Changes, other: Changes) -> int:
    return ((one - other) + (other - one)).total()


def _cells(row: MaskedRow) -> dict[str, str]:
    return {path: _TIME.sub(TIME, text) for path, text in row.cells}


def row_key(table: Table) -> tuple[str, ...]:
    """Return the unique key that comes first in the table, which is nearly always the primary key."""
    columns = table.stored_columns
    keys = [key.columns for key in table.unique_keys if key.is_exact and set(key.columns) <= set(columns)]
    return min(keys, key=lambda key: (key != ("id",), columns.index(key[0])), default=columns)


def _table_changes(
    table: str, key: tuple[str, ...], added: list[dict[str, str]], removed: Iterable[dict[str, str]]
) -> Iterator[Change]:
    for old in removed:
        row = _describe((column, old.get(column, "")) for column in key)
        new = next((cells for cells in added if all(cells.get(column) == old.get(column) for column in key)), None)
        if new is None:
            yield Change(Verb.DELETE, table, row)
            continue
        added.remove(new)
        for path in old.keys() | new.keys():
            if old.get(path) != new.get(path):
                yield Change(Verb.UPDATE, table, row, path, old.get(path, NULL), new.get(path, NULL))
    yield from (Change(Verb.INSERT, table, after=_describe(cells.items())) for cells in added)


def _describe(cells: Iterable[tuple[str, str]]) -> str:
    return ", ".join(f"{path}={text}" for path, text in cells)
