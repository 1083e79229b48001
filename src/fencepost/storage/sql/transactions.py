"""PostgreSQL's footprints: from the effects of a statement and the state of its transaction to what it touches.

PostgreSQL keeps several versions of a row. A write in a transaction touches only locks, and its COMMIT changes the
data. So a plain read commutes with an uncommitted write, and races with the COMMIT alone.
``schedules.footprints`` has the design and an example.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from fencepost.schedules.clock import TimeUse, clock_accesses
from fencepost.schedules.footprints import EVERYWHERE, FRESH, OPAQUE, Access, Footprint, Region, Space
from fencepost.storage.sql.effects import (
    ADVISORY_LOCKS,
    NEW,
    Control,
    ControlVerb,
    Effects,
    Isolation,
    StatementDetails,
)

_SERIALIZATION_GRAPH = Access(Space.SERIALIZATION, EVERYWHERE, writes=True)
_SNAPSHOT = Access(Space.DATA, EVERYWHERE, writes=False)
_ANY_ADVISORY_LOCK = Access(Space.LOCK, Region(ADVISORY_LOCKS), writes=True)
_BEGINNING = Access(Space.CLOCK, TimeUse.BEGINNING.of(), writes=False)
_ANY_TIMES = frozenset({TimeUse.TRANSACTION_TIME.of(), TimeUse.SORT.of()})
"""What a trigger, a function or a view may do, beyond what ``OPAQUE`` says about its own step."""
_MODE = "(mode)"
"""A column that keeps two row locks apart whose modes are compatible. A lock without it conflicts with both."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Completion:
    """How a statement has ended."""

    in_transaction: bool
    """Whether a transaction is open after it, even a failed one, or one whose automatic commit is held back."""
    failed: bool = False
    waited: bool = False
    """Whether it was blocked by a lock."""
    rows: int | None = None
    """The number of rows that it has returned or changed, if that is known."""


@dataclass(slots=True)
class _Transaction:
    isolation: Isolation
    default_after_commit: Isolation
    is_open: bool = False
    has_snapshot: bool = False
    has_steps: bool = False
    has_failed: bool = False
    locks: set[Access] = field(default_factory=set)
    """All that it may hold. A rollback to a savepoint removes none, since that would need a set for each savepoint."""
    written: set[Region] = field(default_factory=set)

    @property
    def awaits_snapshot(self) -> bool:
        return self.isolation.keeps_snapshot and not self.has_snapshot

    def may_have_written(self, regions: Iterable[Region]) -> bool:
        return OPAQUE in self.locks or any(rows.overlaps(written) for rows in regions for written in self.written)


class ConnectionState:
    """What is known about one connection. Call ``complete`` for each of its statements, whether it is a step or not."""

    def __init__(self, isolation: Isolation = Isolation.READ_COMMITTED) -> None:
        """Begin with the ``default_transaction_isolation`` of the connection. If in doubt, pass SERIALIZABLE."""
        self._initial_isolation = isolation
        self._default_isolation = isolation
        self._transaction = _Transaction(isolation, isolation)
        self._session_locks: set[Access] = set()
        self._tables_with_own_rows: set[str] = set()

    def is_step(self, effects: Effects) -> bool:
        """Return False if no other actor can tell when the statement runs, as with BEGIN, SET or a ping.

        Drivers send more of these over a new connection than over a used one, which must not change the schedule.
        """
        transaction = self._transaction
        if not effects.is_local:
            return True
        if effects.has(ControlVerb.COMMIT, ControlVerb.ROLLBACK, ControlVerb.ROLLBACK_TO) and transaction.has_steps:
            return True
        if effects.has(ControlVerb.UNLOCK_ALL) and self._session_locks:
            return True
        if effects.has(ControlVerb.FETCH) and OPAQUE in transaction.locks:  # the cursor may lock rows or call functions
            return True
        if not effects.is_query or effects.is_introspection:
            return False
        # Even `SELECT 1` can take the snapshot, or fail and so release the locks.
        takes_snapshot = transaction.is_open and transaction.awaits_snapshot
        return takes_snapshot or transaction.has_steps or effects.has(ControlVerb.BEGIN)

    def block(self, effects: Effects) -> Footprint:
        """Return what a statement has touched that now waits for a lock."""
        accesses = self._touch(effects) | self._times(effects)
        if not effects.is_single_row:
            accesses |= self._lock_whole_tables(effects)
        if effects.has(ControlVerb.COMMIT):  # it checks a deferred constraint
            accesses |= self._transaction.locks
        elif effects.controls:  # a script, whose isolation level is only applied once it has completed
            accesses.add(OPAQUE)
        return frozenset(accesses)

    def complete(self, effects: Effects, completion: Completion) -> tuple[Footprint, StatementDetails]:
        """Return all that a statement has touched, and the details for its response."""
        is_step = self.is_step(effects)
        transaction = self._transaction
        rolls_back = completion.failed or transaction.has_failed or effects.has(ControlVerb.ROLLBACK)
        accesses = self._touch(_in_hindsight(effects, completion)) if is_step else set()
        accesses |= self._times(effects)
        if completion.rows is None or completion.rows > 1:
            accesses |= _accesses(Space.ORDER, effects.result_order, writes=False)
        if completion.waited and (not effects.is_single_row or completion.rows == 0):
            accesses |= self._lock_whole_tables(effects)

        if completion.failed:  # the locks are released now, not at the ROLLBACK
            transaction.has_failed = True
            accesses |= transaction.locks
        else:
            for control in effects.controls:
                accesses |= self._apply(control)
            if effects.controls and is_step and (effects.is_query or effects.is_opaque):
                accesses |= self._touch(effects)  # the script may have run it at another level, or in a new transaction

        if completion.in_transaction:
            if self._transaction is not transaction:  # it has ended one, and begun the next
                accesses.add(_BEGINNING)
            self._transaction.is_open = True
        else:
            accesses |= self._end(commits=True)
        details = StatementDetails(
            effects=effects,
            isolation=transaction.isolation,
            in_transaction=self._transaction is transaction,
            rolled_back=self._transaction is not transaction and rolls_back,
        )
        return frozenset(accesses), details

    def close(self) -> Footprint:
        """Return what closing the connection touches. Unless that is empty, it is a step."""
        accesses = self._transaction.locks | self._session_locks
        transaction = self._transaction
        if transaction.has_steps:  # even a plain read holds a lock, for which DDL waits
            accesses.add(Access(Space.LOCK, Region("(tables)"), writes=False))
        if transaction.has_steps and transaction.isolation is Isolation.SERIALIZABLE:
            accesses.add(_SERIALIZATION_GRAPH)
        return frozenset(accesses)

    def _touch(self, effects: Effects) -> set[Access]:
        """Record the locks and writes of a step. Return what it touches whether it completes or waits."""
        transaction = self._transaction
        advisory_locks = _accesses(Space.LOCK, effects.advisory_locks, writes=True)
        locks = advisory_locks | self._row_locks(effects)
        accesses = _accesses(Space.DATA, effects.regions | self._rows_of_others(effects), writes=False)
        accesses |= _accesses(Space.ORDER, effects.order_writes, writes=True)
        accesses |= _accesses(Space.ORDER, effects.order_reads, writes=False)

        if effects.keeps_advisory_locks:
            self._session_locks |= advisory_locks
        if effects.is_opaque:
            locks.add(OPAQUE)
            self._session_locks.add(_ANY_ADVISORY_LOCK)
        if effects.has(ControlVerb.FETCH) and OPAQUE in transaction.locks:
            accesses.add(OPAQUE)
        if effects.is_query and transaction.awaits_snapshot:
            accesses.add(_SNAPSHOT)
            transaction.has_snapshot = True
        if transaction.isolation is Isolation.SERIALIZABLE:
            accesses.add(_SERIALIZATION_GRAPH)

        transaction.has_steps = True
        transaction.locks |= locks
        transaction.written |= effects.writes | {_as_new(rows) for rows in effects.inserts}
        self._tables_with_own_rows |= {rows.name for rows in effects.inserts}
        return accesses | locks

    def _row_locks(self, effects: Effects) -> set[Access]:
        keeping_keys = (effects.writes - effects.keys) | effects.inserts  # no row refers to a new one yet
        exclusive = effects.locks | (effects.writes - keeping_keys) | _in_mode("no key update", keeping_keys)
        exclusive |= {Region(f"(keys of {name})", where) for name, where in effects.keys}
        shared = effects.shared_locks
        if effects.rechecked_parents and self._transaction.may_have_written(effects.writes):
            shared |= _in_mode("key share", effects.rechecked_parents)
        return _accesses(Space.LOCK, exclusive, writes=True) | _accesses(Space.LOCK, shared, writes=False)

    def _times(self, effects: Effects) -> set[Access]:
        """Return what a statement does with the server's clock, even if it is no step. ``now()`` is that of BEGIN."""
        times = _ANY_TIMES if effects.is_opaque and effects.is_query else effects.times
        uses = {use for use in times if use.name != TimeUse.CLIENT_READING}  # see `before_request`
        if self._transaction.is_open:
            return clock_accesses(uses)
        # The transaction begins with this statement.
        taken_now = {use for use in uses if use.name == TimeUse.TRANSACTION_TIME}
        uses = (uses - taken_now) | {Region(TimeUse.SERVER_READING, use.where) for use in taken_now}
        return clock_accesses(uses) | ({_BEGINNING} if effects.has(ControlVerb.BEGIN) else set())

    def _rows_of_others(self, effects: Effects) -> set[Region]:
        """Return the new rows that a statement names although this session has not inserted any.

        Their ids may have been passed on before the commit, through another connection. ``FRESH`` would hide that race.
        """
        return {rows for rows in effects.generated_rows if rows.name not in self._tables_with_own_rows}

    def _lock_whole_tables(self, effects: Effects) -> set[Access]:
        """Account for a wait, after which PostgreSQL locks the new version of a row even if that no longer matches.

        Which rows it has locked before the wait depends on the order in which it visits them.
        """
        exclusive = effects.locks | effects.writes
        locks = _accesses(Space.LOCK, _whole_tables(exclusive), writes=True)
        locks |= _accesses(Space.LOCK, _whole_tables(effects.shared_locks), writes=False)
        self._transaction.locks |= locks
        if effects.is_single_row:
            return locks
        return locks | _accesses(Space.ORDER, _whole_tables(effects.regions), writes=False)

    def _apply(self, control: Control) -> set[Access]:
        transaction = self._transaction
        match control.verb:
            case ControlVerb.BEGIN | ControlVerb.SET_ISOLATION:
                transaction.isolation = control.isolation or transaction.isolation
            case ControlVerb.SET_DEFAULT_ISOLATION:
                transaction.default_after_commit = control.isolation or self._initial_isolation
            case ControlVerb.COMMIT | ControlVerb.ROLLBACK:
                accesses = self._end(commits=control.verb is ControlVerb.COMMIT)
                if control.chains:
                    self._transaction.isolation = transaction.isolation
                return accesses
            case ControlVerb.ROLLBACK_TO:
                transaction.has_failed = False
                if transaction.default_after_commit is not self._default_isolation:  # the SET may have been undone
                    transaction.default_after_commit = Isolation.SERIALIZABLE
                return set(transaction.locks)
            case ControlVerb.UNLOCK_ALL:
                accesses = self._session_locks
                self._session_locks = set()
                return accesses
        return set()

    def _end(self, *, commits: bool) -> set[Access]:
        """End the transaction, and return what it releases and publishes. A failed one cannot commit."""
        transaction = self._transaction
        accesses = transaction.locks
        if commits and not transaction.has_failed:
            accesses = accesses | _accesses(Space.DATA, transaction.written, writes=True)
            self._default_isolation = transaction.default_after_commit
        self._transaction = _Transaction(self._default_isolation, self._default_isolation)
        return accesses


def before_request(effects: Effects) -> set[Access]:
    """Return what the client has touched to build a statement. That belongs to its previous step."""
    return clock_accesses(use for use in effects.times if use.name == TimeUse.CLIENT_READING)


def _in_hindsight(effects: Effects, completion: Completion) -> Effects:
    """An INSERT that has succeeded at once has met no row with its keys. Only a change of ``keys`` could alter that."""
    if effects.only_inserts and not (completion.failed or completion.waited):
        return replace(effects, locks=frozenset())
    return effects


def _accesses(space: Space, regions: Iterable[Region], *, writes: bool) -> set[Access]:
    return {Access(space, region, writes) for region in regions}


def _in_mode(mode: str, regions: Iterable[Region]) -> set[Region]:
    return {Region(name, where | {(_MODE, mode)}) for name, where in regions}


def _as_new(rows: Region) -> Region:
    """Return an inserted row so that it overlaps ``Effects.generated_rows``, but still no other inserted row."""
    fresh = {column for column, value in rows.where if value == FRESH}
    if not fresh:
        return rows
    where = {(column, NEW if column in fresh else value) for column, value in rows.where}
    return Region(rows.name, frozenset({*where, ("(row)", FRESH)}))


def _whole_tables(regions: Iterable[Region]) -> set[Region]:
    return {Region(region.name) for region in regions}
