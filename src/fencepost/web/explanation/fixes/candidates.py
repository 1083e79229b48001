"""Lists the steps that may fix a race. Whether a lock does, only a replay with that lock can tell.

A lock makes one request wait until the other has ended, so all that the request has read *before* the lock stays stale.
A schedule can show what that does: pause the request where it would wait, and let the other one run. The *first stale
read* is the earliest read after which such a pause does harm. No later lock can work::

    for load in Load.objects.filter(slip=None):  # the first stale read
        silo = Silo.objects.get(pk=load.silo_id)  # with a lock only here, the load is still added twice
"""

from bisect import bisect_left
from dataclasses import dataclass, replace
from itertools import groupby

from fencepost.races.statements import Statement
from fencepost.web.data.edits import UniqueConstraint
from fencepost.web.data.findings import Scenario
from fencepost.web.data.recordings import OrmName
from fencepost.web.execution.call_sites import application_sites
from fencepost.web.execution.changes import column_of, inserted_tables
from fencepost.web.execution.testbed import queried_by
from fencepost.web.explanation.fixes.constraints import constraint_against
from fencepost.web.explanation.places import ReadWindow, SoloStep, data_writes, earliest_harmful
from fencepost.web.explanation.write_backs import written_back
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.triage.harm import Harm
from fencepost.web.triage.races import judge_race


@dataclass(frozen=True)
class Lock:
    """A lock on rows of one table, which is held throughout a window."""

    window: ReadWindow
    table: str


@dataclass(frozen=True)
class NarrowSave:
    """A ``save()`` of Django that leaves out the columns which it now writes back unchanged."""

    write: Statement
    columns: frozenset[str]


def steps_without_lock(race: HarmfulRace, window: ReadWindow) -> list[UniqueConstraint | NarrowSave]:
    """Return the steps that the runs support, the most promising one first."""
    if race.harm.is_exception:
        return []
    return list(filter(None, [constraint_against(race, window), _narrow_save(race, window)]))


def locks_against(race: HarmfulRace, scenario: Scenario, window: ReadWindow) -> list[Lock]:
    """Return the locks that are worth a try, the most promising one first. This takes a few runs."""
    first = _first_stale_read(race, scenario, window)
    reads = [window.read] if first in (None, window.read) else [first, window.read]  # a fix may load the rows again
    return [lock for read in filter(None, reads) for lock in _locks_for(read, window)]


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
    writes = [each for each in data_writes(window.alone) if race.harm.subject in each.effects.written_tables]
    lost = written_back(race, window)
    if race.baseline.recording.orm is not OrmName.DJANGO or not lost or len(writes) != 1:
        return None
    (write,) = writes
    own = [each for each in window.alone.changes if each.table == race.harm.subject]
    is_in_saved_row = len({(each.table, each.row) for each in (*lost, *own)}) == 1
    is_supported = is_in_saved_row and application_sites(write.request.stack) and not race.baseline.refuses_second
    return NarrowSave(write, frozenset(column_of(each.column) for each in lost)) if is_supported else None


def _first_stale_read(race: HarmfulRace, scenario: Scenario, window: ReadWindow) -> Statement | None:
    """Return the first stale read, or None if no single pause shows the harm."""
    ours = window.alone
    their_writes = {
        region for each in data_writes(race.baseline.alone[1 - window.actor]) for region in each.effects.writes
    }

    def may_be_stale(read: Statement) -> bool:
        regions = () if read.has_changed_rows else queried_by(read.effects) | read.effects.writes
        return any(region.overlaps(written) for region in regions for written in their_writes)

    def is_harmful_after(read: Statement) -> bool:
        run = ours.testbed.run(*race.baseline.parts, schedule=replace(window, read=read).schedule)
        harm = judge_race(run, race.baseline, scenario)
        return isinstance(harm, Harm) and not harm.is_excused and (harm.is_error or harm.subject == race.harm.subject)

    earlier = [each for each in ours.statements if each.began < window.read.began and may_be_stale(each)]
    if not earlier:
        return window.read
    writes = [each.began for each in data_writes(ours)]  # a write may shut the other request out again
    with ours.testbed.ignoring_obstacle(race.baseline.parts):
        for _, stretch in groupby([*earlier, window.read], key=lambda read: bisect_left(writes, read.began)):
            if first := earliest_harmful(list(stretch), is_harmful_after):
                return first
    return None


def _locks_for(read: Statement, window: ReadWindow) -> list[Lock]:
    """Return a lock on each table of a read, and on each parent. The tables that the request updates go first."""
    ours = window.alone
    writes = [each for each in data_writes(ours) if each.effects.written_tables & read.effects.tables]
    end = max([window.act, *map(SoloStep.of, writes)], key=lambda step: step.index)
    window = replace(window, read=read, act=end)
    updated = {region.name for each in ours.statements for region in each.effects.updates}
    only_added_to = inserted_tables(ours.changes).keys() - updated  # no lock there keeps out a new row
    stored = read.effects.tables & ours.testbed.seed.catalog.tables.keys()
    tables = dict.fromkeys([*sorted(stored - only_added_to), *parents_sought(window)])
    return [Lock(window, table) for table in sorted(tables, key=lambda each: each not in updated)]
