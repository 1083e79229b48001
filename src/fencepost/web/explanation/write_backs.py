"""Recognizes a *write-back*: one request saves a whole row, and so undoes what the other has written to it.

For example::

    berth = Berth.objects.get(pk=1)
    berth.credit += 10
    berth.save()  # also writes the `wants_news` that it has read

That is a bug of this request whatever the other one is, unless this one is protected, and the other one ignores the
protection. A lock on another row, a lock in Redis and a version column all keep out a second call of the same request,
under any name. So a run in which two such calls overlap rules them out. A shared lock lets the second call in, so the
request must not ask the database for any lock, either. A shared lock outside of the database goes unnoticed.
"""

import ast
from collections.abc import Iterator

from fencepost.races.statements import Statement
from fencepost.web.data.writes import assigned_columns
from fencepost.web.execution.call_sites import application_sites, definition_around
from fencepost.web.execution.changes import Change, ChangeType, column_of, without_times
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.explanation.places import ReadWindow, data_writes
from fencepost.web.scenarios.races import HarmfulRace


def written_back(race: HarmfulRace, window: ReadWindow) -> list[Change]:
    """Return the lost changes, if all of the harm is that the request of the window writes back their columns."""
    harm = race.harm
    lost = list(without_times(harm.missing) or harm.missing)
    if harm.extra or harm.is_exception or any(each.verb is not ChangeType.UPDATE for each in lost):
        return []
    return lost if all(_only_saves(window.alone, change) for change in lost) else []


def is_unprotected_write_back(race: HarmfulRace, window: ReadWindow) -> bool:
    """This takes a run if the race is a write-back."""
    tables = {change.table for change in written_back(race, window)}
    if not tables or any(map(_asks_for_lock, window.alone.statements)):
        return False
    part = race.baseline.parts[window.actor]
    testbed = window.alone.testbed
    overlaps = []
    with testbed.ignoring_obstacle([part]):
        second_after_read = (0,) * (window.read.ended + 1) + (1,)
        run = testbed.run(part, part, schedule=second_after_read)
        overlaps = [_have_overlapped(run, window.alone, table) for table in tables]
    return bool(overlaps) and all(overlaps)


def _asks_for_lock(statement: Statement) -> bool:
    """Return whether a statement takes a lock on purpose. Any write also locks its rows and their parents."""
    effects = statement.effects
    return bool(effects.advisory_locks or (not effects.writes and (effects.locks or effects.shared_locks)))


def _only_saves(alone: RequestRun, lost: Change) -> bool:
    """Return whether a request writes a column only by saving whole rows, and never gives it a value."""
    column = column_of(lost.column)
    table = alone.testbed.seed.catalog.tables[lost.table]
    saves = [each for each in _writes_to(alone, lost.table) if column in assigned_columns(each.request.text)]
    for save in saves:
        key = {name for region in save.effects.updates for name, _ in region.where}
        if not set(table.stored_columns) - assigned_columns(save.request.text) <= key:
            return False
    touched = {column_of(each.column) for each in alone.changes if each.table == lost.table}
    touched.update(*map(_assigned_attributes, saves))
    return bool(saves) and touched.isdisjoint({column, column.removesuffix("_id")})


def _assigned_attributes(write: Statement) -> Iterator[str]:
    """Yield what the functions of a write assign to. ``tank.due = next_date()`` may keep the value only by chance."""
    for site in application_sites(write.request.stack):
        for node in ast.walk(definition_around(site.path, site.line) or ast.Pass()):
            if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
                yield node.attr


def _have_overlapped(run: RequestRun, alone: RequestRun, table: str) -> bool:
    """Return whether the second call has committed its writes to a table, and the first has saved as if it were alone.

    A first call that takes more statements to get there has noticed the second, and has tried again.
    """
    first, second = ([each for each in _writes_to(run, table) if each.actor == actor] for actor in (0, 1))
    if not first or not second:
        return False
    save = first[0]
    earlier = [each for each in run.statements if each.actor == 0 and each.began < save.began]
    is_undisturbed = len(earlier) == alone.statements.index(_writes_to(alone, table)[0])
    return is_undisturbed and max(each.committed for each in second) < save.began


def _writes_to(run: RequestRun, table: str) -> list[Statement]:
    return [each for each in data_writes(run) if table in each.effects.written_tables]
