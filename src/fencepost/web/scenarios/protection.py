"""Tells from one run of a unit how it protects each of its writes from a second run that has other arguments.

A write rests on the earlier queries of its table. The *anchors* of such a query are the rows whose lock would make it
safe: the rows in it that the unit changes, and a parent that it names, as ``WHERE drum_id = 1`` does.

==========  ==========================================================================================================
CERTAIN     An anchor of each query is locked from before that query until the write.
POSSIBLE    The lock came after a query, or is on a row to which an anchor belongs. Or the unit holds a lock without
            rows, has claimed an anchor with an earlier write, or has created the rows itself.
NONE        It holds no lock, or only that of a row of which each anchor may have many.
==========  ==========================================================================================================
"""

from collections.abc import Iterator

from fencepost.races.observations import TableRow
from fencepost.races.statements import Statement
from fencepost.schedules.footprints import Region
from fencepost.storage.sql.dialects import POSTGRES
from fencepost.storage.sql.effects import StatementDetails
from fencepost.storage.sql.summary import Verb, summarize
from fencepost.web.data.recordings import SESSION_TABLES, RecordedUnit
from fencepost.web.data.writes import ExaminedRun, ExaminedWrite, Protection, Use
from fencepost.web.execution.testbed import RequestRun, queried_by
from fencepost.web.scenarios.pairs.staging import named_locks
from fencepost.web.scenarios.rivals.rows import RowGraph, Usage, reachable


def examined_run(once: RequestRun, recording: RecordedUnit) -> ExaminedRun:
    locks = _Locks(once, recording)
    writes = {use: ExaminedWrite(use, locks.protection_of(each), each.committed) for use, each in writes_in(once)[::-1]}
    return ExaminedRun(recording.endpoint, recording.is_discovered, list(writes.values()))


def writes_in(run: RequestRun) -> list[tuple[Use, Statement]]:
    return [
        (Use(verb, table, statement.request.stack), statement)
        for statement in run.statements
        if statement.effects.writes
        for verb, table in summarize(statement.request.text, POSTGRES).accesses
        if verb is not Verb.SELECT and table not in SESSION_TABLES
    ]


class _Locks:
    """The locks of a unit that runs by itself."""

    def __init__(self, once: RequestRun, recording: RecordedUnit) -> None:
        self._statements = once.statements
        self._rows = RowGraph.before(once)
        self._usage = Usage.of(once, self._rows)
        may_overlap = once.testbed.declarations.delivery_of(recording).may_overlap
        self._has_lock_without_rows = bool(named_locks(once) or once.results[0].mocked_locks or not may_overlap)

    def protection_of(self, write: Statement) -> Protection:
        earlier = [each for each in self._statements if each.began < write.began]
        tables = write.effects.written_tables
        queries = [(each, region) for each in earlier for region in queried_by(each.effects) if region.name in tables]
        held = [each for each in earlier if each.committed >= write.began and _locked_regions(each)]

        def is_locked(query: Statement, region: Region) -> bool:
            locked = {row for each in held if each.began <= query.began for row in self._locked_rows(each)}
            return not locked.isdisjoint(self._anchors(region))

        if queries and all(is_locked(*query) for query in queries):
            return Protection.CERTAIN
        if not queries or self._has_lock_without_rows or _is_isolated(write):
            return Protection.POSSIBLE
        anchors = {row for _, region in queries for row in self._anchors(region)}
        guards = held + [each for each in earlier if each.effects.writes]
        return Protection.POSSIBLE if any(self._may_guard(each, anchors) for each in guards) else Protection.NONE

    def _may_guard(self, statement: Statement, anchors: set[TableRow]) -> bool:
        """Return whether the lock or the write of a statement may be the same for all runs with these anchors."""
        if not anchors:  # the rows are new, or the query is about the whole table, which any one row may stand for
            return True
        owners = reachable(anchors, self._parents)
        inserted = [
            row for row in self._usage.inserted if row.table in {each.name for each in statement.effects.inserts}
        ]
        rows = [*self._locked_rows(statement), *inserted]
        if any(row in owners or not owners.keys().isdisjoint(self._sole_parents(row)) for row in rows):
            return True
        is_global = not statement.effects.writes and not any(region.where for region in statement.effects.locks)
        return is_global and not anchors & reachable(rows, self._parents).keys()

    def _anchors(self, region: Region) -> Iterator[TableRow]:
        yield from (row for row in self._usage.changed if self._rows.is_within(row, region))
        yield from self._rows.named_parents(region)

    def _locked_rows(self, statement: Statement) -> list[TableRow]:
        return [row for region in _locked_regions(statement) for row in self._rows.within(region)]

    def _parents(self, row: TableRow) -> list[TableRow]:
        return [parent for _, parent in self._rows.parents(row)]

    def _sole_parents(self, row: TableRow) -> list[TableRow]:
        """Return the parents that can have no other such row."""
        return [parent for key, parent in self._rows.parents(row) if self._rows.is_one_to_one(row.table, key)]


def _locked_regions(statement: Statement) -> frozenset[Region]:
    effects = statement.effects
    return effects.updates if effects.writes else effects.locks


def _is_isolated(write: Statement) -> bool:
    """Return whether the database may abort the transaction of a write that rests on a stale read."""
    details = write.response.details
    return isinstance(details, StatementDetails) and details.isolation.keeps_snapshot
