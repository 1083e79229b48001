"""Chooses the columns in which the values of the two users are exchanged. ``data/translation.py`` explains why.

The twin must not see the value of the test's user in a row that it does not own, since it could then act as the owner.
So a value is swapped either in every column where the request meets it in such a row, or not at all.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping

from fencepost.races.observations import TableRow
from fencepost.schedules.footprints import Region
from fencepost.web.data.translation import Translation
from fencepost.web.scenarios.rivals.rows import RowGraph, Usage, spellings_of

_ColumnsByValue = Mapping[str, set[str]]


def plan_swaps(
    rows: RowGraph, usage: Usage, originals: Collection[TableRow], renewed: Translation
) -> list[Translation]:
    """Return the columns of each swap that is worth a try, the smallest first.

    The first has only values that occur nowhere else, such as stamps. The second adds those that do, which may be by
    chance, as if a user and a role are both called "admin". The last adds the ids.
    """
    mentions = _Mentions(rows, usage, originals, renewed)
    swappable = {column: values for column, values in renewed.items() if all(map(mentions.allow_swap, values))}
    ids = {parent for _, parent in rows.links}
    names = {column: values for column, values in swappable.items() if column not in ids}
    stamps = {column: values for column, values in names.items() if not any(map(mentions.columns_to_swap, values))}
    plans: list[Translation] = []
    for plan in (stamps, mentions.added_to(names), with_references(rows, mentions.added_to(swappable))):
        if plan and plan not in plans:
            plans.append(plan)
    return plans


def with_references(rows: RowGraph, translation: Translation) -> Translation:
    """Translate each foreign key like the column that it refers to, which may itself be a foreign key."""
    result = dict(translation)
    is_growing = True
    while is_growing:
        is_growing = False
        for child, parent in rows.links:
            inherited, own = result.get(parent, {}), result.get(child, {})
            if inherited.keys() - own.keys():
                result[child] = {**inherited, **own}
                is_growing = True
    return result


class _Mentions:
    """The values that the request meets in columns which are neither renewed nor foreign keys."""

    def __init__(self, rows: RowGraph, usage: Usage, originals: Collection[TableRow], renewed: Translation) -> None:
        self._rows = rows
        self._keys = {*renewed, *(child for child, _ in rows.links)}
        regions = {region for region in usage.regions if region.name in rows.tables}
        seen = {row for region in regions for row in rows.within(region)}
        self._own = self._index(originals)
        self._shared = self._index(seen.difference(originals), regions)
        self._written = self._index(usage.written)

    def allow_swap(self, value: str) -> bool:
        """A number occurs anywhere by chance. If a column is named like a reference, it may or may not be this one."""
        if value.isdecimal():
            return not any(column.endswith("_id") for column in self._columns(value, self._shared, self._written))
        return self._columns(value, self._own).isdisjoint(self._columns(value, self._shared))

    def columns_to_swap(self, value: str) -> set[str]:
        """The twin's copies of the user's rows have the value already, so their columns stay as they are."""
        if value.isdecimal():
            return set()
        return self._columns(value, self._shared, self._written) - self._columns(value, self._own)

    def added_to(self, translation: Translation) -> Translation:
        result = {column: dict(values) for column, values in translation.items()}
        for values in translation.values():
            for original, twin in values.items():
                for column in self.columns_to_swap(original):
                    result.setdefault(column, {})[original] = twin
        return result

    def _index(self, found: Iterable[TableRow], lookups: Iterable[Region] = ()) -> _ColumnsByValue:
        index = defaultdict(set)
        for row in found:
            for column, text in self._rows.cells(row).items():
                index[text or ""].add(f"{row.table}.{column}")
        for region in lookups:
            for column, text in region.where:
                index[text].add(f"{region.name}.{column}")
        return index

    def _columns(self, value: str, *indexes: _ColumnsByValue) -> set[str]:
        spellings = spellings_of(value) if value else ()
        return {column for index in indexes for text in spellings for column in index.get(text, ())} - self._keys
