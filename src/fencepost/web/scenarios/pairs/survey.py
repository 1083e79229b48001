"""Takes the footprint of a request from a replay. Its test may run on SQLite, where Django leaves out all locks."""

from collections.abc import Iterator, Sequence
from itertools import combinations
from typing import NamedTuple

from fencepost.base.call_sites import CallSite
from fencepost.schedules.footprints import Region
from fencepost.web.data.footprints import Column, Footprint, Transition
from fencepost.web.data.recordings import SESSION_TABLES
from fencepost.web.data.units import UnitKind
from fencepost.web.data.writes import assigned_columns
from fencepost.web.execution.call_sites import without_overrides
from fencepost.web.execution.changes import ChangeType
from fencepost.web.execution.names import is_statistic, is_time_of_last_use
from fencepost.web.execution.testbed import RequestRun, queried_by
from fencepost.web.replay.messages import EffectKind
from fencepost.web.scenarios.rivals.rows import RowGraph, Usage


class _Lock(NamedTuple):
    released: float
    """When its transaction ends."""
    rows: Region


def footprint_of(once: RequestRun) -> Footprint:
    changes = [change for change in once.changes if not is_time_of_last_use(change) and not is_statistic(change)]
    last_write = max((each.began for each in once.statements if each.has_changed_rows), default=0)
    queried = {region for each in once.statements if each.began < last_write for region in queried_by(each.effects)}
    read = {region.name for region in queried}
    inserted = frozenset(each.table for each in changes if each.verb is ChangeType.INSERT)
    updates = [each for each in changes if each.verb is ChangeType.UPDATE]
    changed = frozenset((each.table, each.column) for each in updates)
    rows = RowGraph.before(once)
    locks = _locks(once)
    effects = [effect for effect in once.results[0].effects if effect.kind is EffectKind.TASK]
    tasks = [effect.task.name if effect.task else effect.call.name for effect in effects]
    return Footprint(
        read=frozenset(read - SESSION_TABLES),
        inserted=inserted,
        deleted=frozenset(each.table for each in changes if each.verb is ChangeType.DELETE),
        referenced=frozenset(parent.table for row in Usage.of(once, rows).inserted for _, parent in rows.parents(row)),
        changed=changed,
        new_values={(each.table, each.column): each.after for each in sorted(updates) if not each.is_timestamp},
        transitions=frozenset(
            Transition((each.table, each.column), each.before, each.after) for each in updates if each.table in read
        ),
        written_back={cell: line for cell, line in _saved_columns(once) if cell not in changed and cell[0] in read},
        sought=frozenset(region for region in queried if region.name in inserted and region.where),
        locked=frozenset(
            region.name for each in once.statements if not each.effects.writes for region in each.effects.locks
        ),
        lock_orders=frozenset(_lock_orders(locks)),
        locked_in_turn=frozenset(_locked_in_turn(locks)),
        enqueued=frozenset(f"{UnitKind.TASK} {name}" for name in tasks),
    )


def _saved_columns(once: RequestRun) -> Iterator[tuple[Column, CallSite | None]]:
    for statement in once.statements:
        line = next(iter(without_overrides(statement.request.stack)), None)
        tables = {region.name for region in statement.effects.updates} if statement.has_changed_rows else set()
        for table in tables - SESSION_TABLES:
            yield from (((table, column), line) for column in assigned_columns(statement.request.text))


def _locks(once: RequestRun) -> list[_Lock]:
    """Return the row locks in their order. Inserts are left out, since no other request can see the new row."""
    return [
        _Lock(each.committed, region)
        for each in once.statements
        if not each.effects.inserts
        for region in sorted(each.effects.locks | each.effects.updates, key=lambda region: region.name)
    ]


def _lock_orders(locks: Sequence[_Lock]) -> Iterator[tuple[str, str]]:
    taken = dict.fromkeys((lock.released, lock.rows.name) for lock in locks)
    for (released, held), (also_released, wanted) in combinations(taken, 2):
        if released == also_released:
            yield held, wanted


def _locked_in_turn(locks: Sequence[_Lock]) -> Iterator[str]:
    for held, wanted in combinations(dict.fromkeys(locks), 2):
        is_one_table = held.released == wanted.released and held.rows.name == wanted.rows.name
        if is_one_table and not held.rows.overlaps(wanted.rows):
            yield held.rows.name
