"""Makes SQLite's new rowids recognizable. They follow the largest one in their table, so they cannot be moved."""

import re
from collections.abc import Mapping
from dataclasses import replace

from fencepost.races.observations import Observation, TableRow
from fencepost.races.volatility import ROWID_MARK
from fencepost.storage.database import Contents
from fencepost.storage.sql.catalog import Catalog, Table

_Column = tuple[str, str]
"""The names of a table and of one of its columns."""


class Rowids:
    """Marks new rowids as identifiers, also where a foreign key refers to them.

    The code under test may have chosen them itself. So they may only trade places: which ones exist is still compared.
    """

    def __init__(self, catalog: Catalog, seed: Contents) -> None:
        self._tables = catalog.tables
        self._seed = seed

    def marked(self, observation: Observation) -> Observation:
        marks = self._marks_by_column(observation)
        return replace(observation, added=[self._marked_row(row, marks) for row in observation.added])

    def may_be_returned(self, observation: Observation) -> bool:
        """Return whether a number in a result equals a new rowid. It may also be a count, so it is not marked."""
        rowids = {rowid for marks in self._marks_by_column(observation).values() for rowid in marks}
        texts = [leaf.text for leaves in observation.results.values() for leaf in leaves]
        return any(word in rowids for text in texts for word in re.split(r"[/\s]", text))  # also in a URL

    def _marks_by_column(self, observation: Observation) -> dict[_Column, dict[str, str]]:
        marks: dict[_Column, dict[str, str]] = {}
        for number, table in enumerate(sorted(observation.changed_tables)):
            for column in self._tables[table].columns:
                if column.sequence:
                    marks[table, column.name] = self._marks(observation, table, column.name, number)
        return marks

    def _marks(self, observation: Observation, table: str, column: str, table_number: int) -> dict[str, str]:
        index = self._tables[table].stored_columns.index(column)
        old = {int(row[index] or 0) for row in self._seed[table]}
        new = sorted({int(row.values[index] or 0) for row in observation.added if row.table == table} - old)
        if not new or new != list(range(new[0], new[0] + len(new))):
            return {}
        gap = new[0] - max(old, default=0) - 1  # AUTOINCREMENT skips the ids of deleted rows
        if gap and len(new) == 1:
            return {}
        suffix = f"{gap:+}" if gap else ""
        return {str(rowid): f"{ROWID_MARK}{table_number}/{rowid}{ROWID_MARK}{suffix}" for rowid in new}

    def _marked_row(self, row: TableRow, marks: Mapping[_Column, Mapping[str, str]]) -> TableRow:
        table = self._tables[row.table]
        values = []
        for column, value in zip(table.stored_columns, row.values, strict=True):
            own_marks = marks.get(_parent_of(table, column) or (row.table, column), {})
            values.append(value and own_marks.get(value, value))
        return TableRow(row.table, tuple(values))


def _parent_of(table: Table, column: str) -> _Column | None:
    for key in table.foreign_keys:
        for own, referenced in zip(key.columns, key.parent_columns, strict=False):
            if own == column:
                return key.parent, referenced
    return None
