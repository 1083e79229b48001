"""Lists the steps that may fix a race. The advice names the first that the runs support; a retest may try any.

A lock makes one request wait until the other has ended, so all that the request has read *before* the lock stays stale.
A schedule can show what that does: pause the request where it would wait, and let the other one run. The *first stale
read* is the earliest read after which such a pause does harm. No later lock can work::

    for load in Load.objects.filter(slip=None):  # the first stale read
        silo = Silo.objects.get(pk=load.silo_id)  # with a lock only here, the load is still added twice

Invariants
----------
- A supported lock is taken no later than the first stale read, on a row that exists and that both requests use.
- That row is one which the read returns and a request changes, or one which the read names, such as its parent.
"""

import ast
import re
from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import Enum, auto
from itertools import groupby

from fencepost.races.observations import TableRow
from fencepost.races.statements import Statement
from fencepost.schedules.executions import Schedule
from fencepost.schedules.footprints import Region
from fencepost.web.data.edits import UniqueConstraint
from fencepost.web.data.findings import Scenario
from fencepost.web.data.recordings import OrmName
from fencepost.web.execution.call_sites import application_sites, definition_around
from fencepost.web.execution.changes import ChangeType, assigned_columns, column_of, inserted_tables, without_times
from fencepost.web.execution.testbed import queried_by
from fencepost.web.explanation.fixes.constraints import constraint_against
from fencepost.web.explanation.places import ReadWindow, SoloStep, data_writes, is_lock
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.scenarios.rivals.rows import RowGraph, Usage, reachable
from fencepost.web.triage.harm import Harm
from fencepost.web.triage.races import judge_race

_CANNOT_LOCK = re.compile(r"\b(COUNT|SUM|MIN|MAX|AVG|EXISTS) ?\(|\b(DISTINCT|GROUP BY|UNION)\b", re.IGNORECASE)


class Way(Enum):
    """How a lock can be taken."""

    IN_READ = auto()
    BEFORE_READ = auto()
    """In a query of its own. After a wait, PostgreSQL reads only the locked rows again, not new or joined ones."""


@dataclass(frozen=True)
class Lock:
    """A lock on rows of one table, which is held throughout a window."""

    window: ReadWindow
    table: str
    way: Way | None = None
    """None if the runs do not support the lock, so that only a retest can tell."""
    rows: frozenset[TableRow] = frozenset()
    is_for_both: bool = False
    """Whether the other request has a read of its own that needs the lock."""
    further: "Lock | None" = None
    """The lock for a later stale read, whose rows do not belong to these."""


@dataclass(frozen=True)
class NarrowSave:
    """A ``save()`` of Django that leaves out the columns which it now writes back unchanged."""

    write: Statement
    columns: frozenset[str]


Candidate = UniqueConstraint | NarrowSave | Lock


def candidates_for(race: HarmfulRace, scenario: Scenario, window: ReadWindow) -> Iterator[Candidate]:
    """Yield the most promising steps first. This takes a few runs, so the testbed must be set."""
    if not race.harm.is_exception:
        yield from filter(None, [constraint_against(race, window), _narrow_save(race, window)])
    search = _LockSearch(race, scenario, window)
    first = search.first_stale_read()
    own = search.locks_for(window.read)
    if first is window.read:
        yield from own
        return
    for lock in search.locks_for(first) if first else ():
        yield replace(lock, further=next((each for each in own if search.is_also_needed(each, lock)), None))
    yield from (replace(lock, way=None) for lock in own)  # a fix may also load the rows again


def parents_sought(window: ReadWindow) -> list[str]:
    """Return the tables of the rows whose children the read looks for."""
    effects = window.read.effects
    catalog = window.alone.testbed.seed.catalog
    sought = {column for region in effects.regions for column, _ in region.where}
    tables = sorted(effects.tables & catalog.tables.keys())
    keys = [key for table in tables for key in catalog.tables[table].foreign_keys]
    return [key.parent for key in keys if not sought.isdisjoint(key.columns)]


def _narrow_save(race: HarmfulRace, window: ReadWindow) -> NarrowSave | None:
    """Return the save whose only harm is that it writes back columns of its row that the code has not touched."""
    lost = without_times(race.harm.missing) or race.harm.missing
    writes = [each for each in data_writes(window.alone) if race.harm.subject in each.effects.written_tables]
    if race.baseline.recording.orm is not OrmName.DJANGO or not lost or race.harm.extra or len(writes) != 1:
        return None
    if any((each.verb, each.table) != (ChangeType.UPDATE, race.harm.subject) for each in lost):
        return None
    (write,) = writes
    rows = RowGraph.before(window.alone)
    table = rows.tables[race.harm.subject]
    key = {column for region in write.effects.updates for column, _ in region.where}
    saves_whole_row = set(table.stored_columns) - assigned_columns(write.request.text) <= key
    own = [each for each in window.alone.changes if each.table == race.harm.subject]
    is_in_saved_row = len({each.row for each in (*lost, *own)}) == 1

    columns = frozenset(column_of(each.column) for each in lost)
    touched = {column_of(each.column) for each in own} | set(_assigned_attributes(write))
    is_untouched = touched.isdisjoint({*columns, *(each.removesuffix("_id") for each in columns)})
    is_supported = saves_whole_row and is_in_saved_row and is_untouched and application_sites(write.request.stack)
    return NarrowSave(write, columns) if is_supported and not race.baseline.refuses_second else None


def _assigned_attributes(write: Statement) -> Iterator[str]:
    """Yield what the functions of a write assign to. ``tank.due = next_date()`` may keep the value only by chance."""
    for site in application_sites(write.request.stack):
        for node in ast.walk(definition_around(site.path, site.line) or ast.Pass()):
            if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
                yield node.attr


class _LockSearch:
    """The reads of one request that the other request can make stale, and the rows that may guard them."""

    def __init__(self, race: HarmfulRace, scenario: Scenario, window: ReadWindow) -> None:
        self._race = race
        self._scenario = scenario
        self._window = window
        self._ours = window.alone
        self._theirs = race.baseline.alone[1 - window.actor]
        self._rows = RowGraph.before(self._ours)
        self._changed = {row for run in race.baseline.alone for row in Usage.of(run, self._rows).changed}
        self._their_writes = {region for each in data_writes(self._theirs) for region in each.effects.writes}

    def first_stale_read(self) -> Statement | None:
        """Return the first stale read, or None if no single pause shows the harm.

        For a note, no run is spent, and the earliest read counts that may be stale.
        """
        window = self._window
        reads = [each for each in self._ours.statements if each.began < window.read.began and self._stale_tables(each)]
        reads.append(window.read)
        if not self._race.harm.proof:
            return reads[0]

        # Between two writes, a later pause leaves more reads stale. A write may shut the other request out again.
        writes = [each.began for each in data_writes(self._ours)]
        with self._ours.testbed.ignoring_obstacle(self._race.baseline.parts):
            for _, group in groupby(reads, key=lambda read: bisect_left(writes, read.began)):
                stretch = list(group)
                if any(map(self._is_harmful_after, stretch[-2:])):  # two stale reads may cancel out
                    return stretch[bisect_left(stretch, x=True, hi=len(stretch) - 1, key=self._is_harmful_after)]
            if self._is_harmful((window.actor,) * window.act.index + (1 - window.actor,)):
                return window.read
        return None

    def locks_for(self, read: Statement) -> list[Lock]:
        """Return a lock on each table of a read, and on each parent. The tables that the request updates go first."""
        writes = [each for each in data_writes(self._ours) if each.effects.written_tables & read.effects.tables]
        end = max([self._window.act, *map(SoloStep.of, writes)], key=lambda step: step.index)
        window = replace(self._window, read=read, act=end)
        updated = {region.name for each in self._ours.statements for region in each.effects.updates}
        only_added_to = inserted_tables(self._ours.changes).keys() - updated  # no lock there keeps out a new row
        tables = [*sorted(read.effects.tables & self._rows.tables.keys() - only_added_to), *parents_sought(window)]
        return [
            self._lock(window, table) for table in sorted(dict.fromkeys(tables), key=lambda each: each not in updated)
        ]

    def is_also_needed(self, later: Lock, first: Lock) -> bool:
        """Return whether requests that hold different first locks may meet at a later one, as two loads at a silo."""
        owners = reachable(later.rows, lambda row: [parent for _, parent in self._rows.parents(row)])
        is_other_line = later.window.read.request.stack != first.window.read.request.stack
        return later.way is not None and is_other_line and first.rows.isdisjoint(owners)

    def _is_harmful_after(self, read: Statement) -> bool:
        return self._is_harmful(replace(self._window, read=read).schedule)

    def _is_harmful(self, schedule: Schedule) -> bool:
        race = self._race
        run = self._ours.testbed.run(*race.baseline.parts, schedule=schedule)
        harm = judge_race(run, race.baseline, self._scenario)
        return isinstance(harm, Harm) and not harm.is_excused and (harm.is_error or harm.subject == race.harm.subject)

    def _stale_tables(self, read: Statement) -> set[str]:
        regions = () if read.has_changed_rows else self._regions(read)
        return {region.name for region in regions if any(map(region.overlaps, self._their_writes))}

    def _lock(self, window: ReadWindow, table: str) -> Lock:
        read = window.read
        regions = [region for region in self._regions(read) if region.name == table]
        returned = {row for region in regions for row in self._rows.within(region)} & self._changed
        may_grow = table in inserted_tables(self._theirs.changes) and not all(map(self._rows.is_single, regions))
        if read.has_found_nothing or may_grow:
            returned = set()
        is_plain = not (read.effects.writes or _CANNOT_LOCK.search(read.request.text))
        if returned and is_plain and self._stale_tables(read) == {table}:
            way, rows = Way.IN_READ, returned
        else:
            named = {row for row in self._named_by(read) if row.table == table}
            way, rows = Way.BEFORE_READ, named or (returned if is_plain and len(returned) == 1 else set())
            if len(rows.union(row for row in self._changed if row.table == table)) > 1:
                return Lock(window, table)  # one row does not stand for the others that change, as in a tree

        uses = [each for each in self._theirs.statements if self._uses(each, rows)]
        is_held = any(table in each.effects.tables and self._uses(each, rows) for each in window.held_locks)
        if not uses or is_held or window.is_too_late_for(self._race.harm.subject):
            return Lock(window, table)
        runs_same_line = any(each.request.stack == read.request.stack for each in self._theirs.statements)
        waits_already = table in uses[0].effects.tables and (is_lock(uses[0]) or bool(uses[0].effects.updates))
        return Lock(window, table, way, frozenset(rows), is_for_both=not (runs_same_line or waits_already))

    def _uses(self, statement: Statement, rows: set[TableRow]) -> bool:
        is_within = any(self._rows.is_within(row, region) for row in rows for region in self._regions(statement))
        return is_within or not rows.isdisjoint(self._named_by(statement))

    def _named_by(self, statement: Statement) -> Iterator[TableRow]:
        for region in self._regions(statement):
            yield from self._rows.within(region) if self._rows.is_single(region) else ()
            yield from self._rows.named_parents(region)

    def _regions(self, statement: Statement) -> list[Region]:
        regions = queried_by(statement.effects) | statement.effects.writes
        return [region for region in regions if region.name in self._rows.tables]
