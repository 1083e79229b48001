"""Narrows what a statement may have written, now that the rows of its execution are known.

An ORM often reads a row by one key, and updates it by another. By their text alone, ``SELECT ... WHERE user_id = 1``
and ``UPDATE ... WHERE id = 3`` may mean the same row. The search must assume so, but an explanation must not.
"""

from dataclasses import replace

from fencepost.races.observations import Observation
from fencepost.races.statements import Statement
from fencepost.schedules.footprints import Region
from fencepost.storage.database import Row
from fencepost.storage.sql.catalog import Catalog, Table
from fencepost.storage.sql.templates import spell


def narrow_writes(statement: Statement, observation: Observation, catalog: Catalog) -> Statement:
    effects = statement.effects
    updates = {_with_other_keys(region, observation, catalog) for region in effects.updates}
    return replace(statement, effects=replace(effects, writes=effects.inserts | updates))


def _with_other_keys(region: Region, observation: Observation, catalog: Catalog) -> Region:
    """If the region names one row that has changed, add the keys that the row has both before and after."""
    table = catalog.tables.get(region.name)
    named = dict(region.where).keys()
    if table is None or not any(key.is_exact and named >= set(key.columns) for key in table.unique_keys):
        return region
    wanted = region.only(_key_columns(table)).where
    rows = [row.values for row in observation.removed + observation.added if row.table == region.name]
    versions = [keys for keys in (_keys_of(row, table) for row in rows) if wanted <= keys]
    if not versions:
        return region
    return Region(region.name, region.where | frozenset.intersection(*versions))


def _key_columns(table: Table) -> set[str]:
    """Return the columns of the table's unique and foreign keys.

    Only the first and the last version of a row are known. Keys rarely change in between, but a status often does.
    """
    unique = {column for key in table.unique_keys for column in key.columns}
    return unique | {column for key in table.foreign_keys for column in key.columns}


def _keys_of(row: Row, table: Table) -> frozenset[tuple[str, str]]:
    cells = dict(zip(table.stored_columns, row, strict=True))
    keys = set()
    for name in _key_columns(table):
        column = table.column(name)
        value = cells.get(name)
        if column and column.comparison and value is not None and (text := spell(value, column.comparison)):
            keys.add((name, text))
    return frozenset(keys)
