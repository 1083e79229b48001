"""Makes SQLite's new rowids recognizable. They follow the largest one in their table, so they cannot be moved."""

from collections.abc import Mapping
from dataclasses import replace

from fencepost.backends.database import GENERATED_IDS, Contents
from fencepost.backends.sql.catalog import Catalog, Table
from fencepost.races.observations import Observation, TableRow

IDS_PER_TABLE = 10_000

_Column = tuple[str, str]
"""The names of a table and of one of its columns."""


class Rowids:
    """Renumbers new rowids into ``GENERATED_IDS``, also where a foreign key refers to them.

    That is done only if they are the next ones in line. Any other value was chosen by the code under test.
    """

    def __init__(self, catalog: Catalog, seed: Contents) -> None:
        self._tables = catalog.tables
        self._seed = seed

    def renumbered(self, observation: Observation) -> Observation:
        new_ids: dict[_Column, dict[str, str]] = {}
        # AUTOINCREMENT ids are moved to the start of the range, so these fill it from its end.
        for number, table in enumerate(self._tables, start=1):
            for column in self._tables[table].columns:
                if column.sequence:
                    first_id = GENERATED_IDS.stop - number * IDS_PER_TABLE
                    drawn = self._drawn(observation, table, column.name)
                    new_ids[table, column.name] = {old: str(new) for new, old in enumerate(drawn, first_id)}
        return replace(observation, added=[self._renumbered_row(row, new_ids) for row in observation.added])

    def _drawn(self, observation: Observation, table: str, column: str) -> list[str]:
        index = self._tables[table].stored_columns.index(column)
        values = {row.values[index] for row in observation.added if row.table == table}
        if not values:
            return []
        old_values = {row[index] or "" for row in self._seed[table]}
        new_values = values - old_values
        largest = max((int(value) for value in old_values if value.isdecimal()), default=0)
        next_in_line = [str(largest + offset) for offset in range(1, len(new_values) + 1)]
        return next_in_line if new_values == set(next_in_line) else []

    def _renumbered_row(self, row: TableRow, new_ids: Mapping[_Column, Mapping[str, str]]) -> TableRow:
        table = self._tables[row.table]
        values = []
        for column, value in zip(table.stored_columns, row.values, strict=True):
            renumbering = new_ids.get(_parent_of(table, column) or (row.table, column), {})
            values.append(value and renumbering.get(value, value))
        return TableRow(row.table, tuple(values))


def _parent_of(table: Table, column: str) -> _Column | None:
    for key in table.foreign_keys:
        for own, referenced in zip(key.columns, key.parent_columns, strict=False):
            if own == column:
                return key.parent, referenced
    return None
