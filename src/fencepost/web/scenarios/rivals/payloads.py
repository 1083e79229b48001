"""Makes up a rival that sends another payload: fresh keys, or a list in the opposite order."""

from collections.abc import Collection, Iterator
from dataclasses import replace

from fencepost.base.text import listed
from fencepost.races.observations import TableRow
from fencepost.storage.sql.catalog import Comparison
from fencepost.web.data.translation import Translation
from fencepost.web.data.units import Words, words_in
from fencepost.web.execution.testbed import RequestRun, queried_by
from fencepost.web.scenarios.rivals.rival import Rival, RivalKind
from fencepost.web.scenarios.rivals.rows import RowGraph, Usage, is_generated_id
from fencepost.web.scenarios.rivals.twins import unused_value

MAX_SHARED_NAMES = 3
"""How many tables get a rival that shares their new rows. Each costs a race."""

_KEY_TYPES = (Comparison.TEXT, Comparison.UUID, Comparison.INTEGER)


def with_fresh_key(twin: Rival | None, rows: RowGraph, usage: Usage, serial: RequestRun, typed: Words) -> Rival | None:
    """Return a rival that gets past the key which has stopped the second request of a serial run, if there is one.

    An idempotency key or the id of a form stops a double submit, and so hides each race that lies behind that check.
    """
    fresh_keys: dict[str, dict[str, str]] = {}
    renewed: dict[str, str] = {}  # one key may be stored in several tables
    for row in usage.inserted:
        for key in _keys_of(rows, row, serial):
            if column := _likeliest_column(rows, row, key, typed):
                old = str(rows.cells(row)[column])
                new = renewed.setdefault(old, unused_value(rows, row, column))
                fresh_keys.setdefault(f"{row.table}.{column}", {})[old] = new
    if not fresh_keys:
        return None
    if twin is None:
        return _sending(RivalKind.FRESH_KEY, fresh_keys)
    description = f"{twin.description}, with a new value for {listed(sorted(fresh_keys))}"
    return replace(twin, kind=RivalKind.USER_WITH_FRESH_KEY, description=description, fresh_keys=fresh_keys)


def with_shared_name(fresh: Rival, usage: Usage) -> Iterator[Rival]:
    """Yield a rival with fresh keys again for each table in which it looks for its keys, but with those unchanged.

    Two articles have different titles, and the same new tag. If both keys are fresh, the requests never meet.
    """
    tables = {column: column.rpartition(".")[0] for column in fresh.fresh_keys}
    for table in sorted(usage.checked_tables.intersection(tables.values()))[:MAX_SHARED_NAMES]:
        shared = {old for column, values in fresh.fresh_keys.items() if tables[column] == table for old in values}
        if others := {column: values for column, values in fresh.fresh_keys.items() if shared.isdisjoint(values)}:
            yield _sending(RivalKind.SHARED_NAME, others)


def _sending(kind: RivalKind, fresh_keys: Translation) -> Rival:
    description = f"B is the test's request, with a new value for {listed(sorted(fresh_keys))}"
    return Rival(kind=kind, description=description, fresh_keys=fresh_keys)


def _keys_of(rows: RowGraph, row: TableRow, serial: RequestRun) -> Iterator[Collection[str]]:
    """Yield the unique keys of a new row, and the columns by which the second request has last looked it up."""
    yield from (key.columns for key in rows.tables[row.table].unique_keys)
    regions = [region for each in serial.statements if each.actor == 1 for region in queried_by(each.effects)]
    lookups = [dict(region.where).keys() for region in regions if rows.is_within(row, region)]
    by_value = [columns for columns in lookups if columns - rows.references(row.table)]  # not only by a parent
    if by_value:
        yield by_value[-1]


def _likeliest_column(rows: RowGraph, row: TableRow, key: Collection[str], typed: Words) -> str | None:
    """Return the column of a key that its client most likely chooses: of ``("stripe", "evt_1")``, the second.

    The value need not be typed, since it may come in the path or in a header.
    """
    cells = rows.cells(row)
    values = {
        column.name: value
        for column in rows.tables[row.table].columns
        if column.name in key and column.name not in rows.references(row.table) and column.comparison in _KEY_TYPES
        if (value := cells.get(column.name)) and not is_generated_id(value)
    }

    def likelihood(column: str) -> tuple[bool, bool, int]:
        value = values[column]
        return any(map(str.isdecimal, value)), words_in(value) <= typed, len(value)

    return max(values, key=likelihood, default=None)


def with_reversed_list(rows: RowGraph, usage: Usage, table: str, typed: Words) -> Rival | None:
    """Return a rival that may lock rows of a table in the opposite order, if the payload names two that it locks."""
    regions = {region for each in usage.statements for region in each.locks | each.updates if region.name == table}
    locked = {row for region in regions if region.where for row in rows.within(region)}
    columns = [key.columns[-1] for key in rows.tables[table].unique_keys if key.columns]
    columns += sorted(rows.references(table))  # the stock of a product is named by that product
    for column in columns:
        values = {rows.cells(row).get(column) for row in locked}
        named = [value for value in values if value and words_in(value) <= typed]
        if len(named) > 1:
            return Rival(kind=RivalKind.REVERSED_LIST, description="B is the test's request, with its list reversed")
    return None
