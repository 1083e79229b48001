"""What a statement reads and writes: rows where the catalog is known, and otherwise whole files."""

import functools
from collections.abc import Iterable
from dataclasses import dataclass

from fencepost.schedules.footprints import EVERYWHERE, Access, Region, Space
from fencepost.storage.files.footprints import content_of
from fencepost.storage.sql.effects import Effects


@dataclass(frozen=True, slots=True)
class Data:
    reads: frozenset[Access] = frozenset()
    writes: frozenset[Access] = frozenset()
    """These take effect when the statement is committed."""


@functools.lru_cache(maxsize=256)
def whole_files(files: tuple[str, ...], *, writes: bool) -> Data:
    """For files whose statements are never analyzed. These also conflict with a copy or a removal of the file."""
    return _on([content_of(file) for file in files], writes=writes)


@functools.lru_cache(maxsize=256)
def any_rows_of(files: tuple[str, ...]) -> Data:
    """Like ``whole_files``, for a statement that changes rows and leaves the schema alone."""
    changes = _on([_section(file, "rows") for file in files], writes=True).writes
    return Data(whole_files(files, writes=False).reads, changes)


def schema_of(files: tuple[str, ...]) -> Data:
    """For a statement that reads nothing but the schema."""
    return _on([_section(file, "schema") for file in files], writes=False)


def _section(file: str, name: str) -> Region:
    content = content_of(file)
    return Region(content.name, content.where | {("section", name)})


def everything(*, writes: bool) -> Data:
    return _on([EVERYWHERE], writes=writes)


def rows(effects: Effects, *, writes: bool) -> Data:
    # Only a statement that takes a lock gets here. If the analysis calls it local, it has overlooked something.
    if effects.is_opaque or effects.is_local:
        return everything(writes=writes)
    reads = {Access(Space.DATA, region, writes=False) for region in effects.regions}
    changes = {Access(Space.DATA, region, writes=True) for region in effects.writes}

    # A new row gets the largest rowid of its table plus one. Such a small number may turn up in any other statement,
    # so the order of inserts always counts, and so does their order with any other change of the table.
    reads |= {_rowids(region, writes=False) for region in effects.writes}
    changes |= {_rowids(region, writes=True) for region in effects.inserts}
    return Data(frozenset(reads), frozenset(changes))


def _rowids(table: Region, *, writes: bool) -> Access:
    return Access(Space.LOCK, Region(f"the rowids of {table.name}"), writes)


def _on(regions: Iterable[Region], *, writes: bool) -> Data:
    reads = frozenset(Access(Space.DATA, region, writes=False) for region in regions)
    return Data(reads, frozenset(access._replace(writes=True) for access in reads if writes))
