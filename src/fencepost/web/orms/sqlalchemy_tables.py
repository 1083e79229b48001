"""Creates the tables of a SQLAlchemy application in the copy, from its metadata."""

import gc
import importlib
from typing import Any

from fencepost.web.records import Snapshot

FROM_METADATA = (
    "the copy was created from SQLAlchemy's metadata, and lacks any constraint that only a migration creates"
)


def create_tables(engine: Any, snapshot: Snapshot) -> list[str]:
    """Return the caveats for the summary."""
    sqlalchemy: Any = importlib.import_module("sqlalchemy")
    gc.unfreeze()
    known = [each for each in gc.get_objects() if issubclass(type(each), sqlalchemy.Table)]
    metadata = sqlalchemy.MetaData()
    for name, stored in snapshot.tables.items():
        candidates = [table for table in known if table.name == name and _column_names(table) == set(stored.columns)]
        if candidates:
            max(candidates, key=_age).to_metadata(metadata)
    metadata.create_all(engine)
    return [FROM_METADATA]


def _column_names(table: Any) -> set[str]:
    return {column.name for column in table.columns}


def _age(table: Any) -> int:
    """If fixtures define a table anew, the latest definition counts."""
    return int(max(column._creation_order for column in table.columns))  # noqa: SLF001 - nothing public tells
