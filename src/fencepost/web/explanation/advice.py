"""Chooses the advice for a finding. The usual fix is no help if the request has that lock or transaction already."""

import re

from fencepost.findings.data_layers import DataLayer
from fencepost.findings.kinds import Anomaly, Kind, Symptom, Trigger
from fencepost.findings.remedies import remedy_for
from fencepost.races.statements import Statement
from fencepost.storage.postgres.backend import AUTOMATIC_COMMIT
from fencepost.web.data.recordings import OrmName
from fencepost.web.execution.changes import ChangeType
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.explanation.places import ReadWindow, Step, is_held, is_lock
from fencepost.web.scenarios.crashes import HarmfulCrash
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.triage.failures import Failure, FailureCause
from fencepost.web.triage.harm import THE_CACHE, Harm
from fencepost.web.triage.values import lookups

_LAYERS = {OrmName.DJANGO: DataLayer.DJANGO, OrmName.SQLALCHEMY: DataLayer.SQLALCHEMY}
_FIXED_BY_LOCK = (Kind.LOST_UPDATE, Kind.CHECK_THEN_ACT, Kind.RACE_CONDITION, Kind.LOST_EFFECT)
_OUTER_JOIN = re.compile(r"\b(LEFT|RIGHT|FULL|OUTER)\s+JOIN\b", re.IGNORECASE)

_RELEASED = "the lock is released before the write; keep the read and the write in one transaction"
_TOO_LATE = "the lock is taken only after the read; take it first, or read again once you hold it"
_LOCKS_NOTHING = (
    "a lock holds only the rows that exist, so it does not keep out a new one; "
    "add a unique constraint and handle its error, or lock the parent row instead"
)
_STALE_DESPITE_LOCK = (
    "the lock that is held during the read does not keep the other request out; "
    "have both lock the same row, such as the one that is read, or make the write conditional on what was read"
)
_WRITES_BACK = "save only the columns that the request changes; it now also writes back those that it has merely read"
_TWO_TRANSACTIONS = "the two writes are committed separately; extend the transaction so that it has both"
_IDEMPOTENT = "record in the same transaction that the work is done, and let the task check that first"
_FOR_FAILURES = {
    FailureCause.DEADLOCK: "take the locks in the same order everywhere; sort the rows of one table by their key",
    FailureCause.ABORTED: "catch the error, and run the whole transaction again",
    FailureCause.STALE_ROW: "lock the row when you first read it, or handle the case that it has changed or gone since",
}


def advice_for_race(race: HarmfulRace, kind: Kind, anomaly: Anomaly, window: ReadWindow | None, orm: OrmName) -> str:
    harm = race.harm
    has_transaction = False
    if harm.symptom is Symptom.DUPLICATE_ROWS and any(lookups(race.baseline.alone[0], harm.subject)):
        anomaly = Anomaly.PREDICATE_WRITE_SKEW  # whatever else the schedule shows
    if window and kind in _FIXED_BY_LOCK and anomaly is not Anomaly.UNHANDLED_REFUSAL:
        if advice := _advice_on_locks(window):
            return advice
        if kind is Kind.LOST_UPDATE and _only_writes_back(harm, window):
            return _WRITES_BACK + (", so pass update_fields to save()" if orm is OrmName.DJANGO else "")
        has_transaction = _is_in_transaction(window.read, window.alone) and window.read.committed >= window.act.index
    return remedy_for(
        kind,
        _LAYERS[orm],
        anomaly=anomaly,
        trigger=Trigger.CONCURRENCY,
        effect=f"`{harm.subject}`",
        has_transaction=has_transaction,
        has_outer_join=bool(window and _OUTER_JOIN.search(window.read.request.text)),
        is_number=any(change.is_numeric and change.table == harm.subject for change in harm.extra + harm.missing),
    )


def advice_for_failure(failure: Failure, orm: OrmName) -> str:
    if failure.cause is FailureCause.DUPLICATE_KEY:
        return remedy_for(Kind.CHECK_THEN_ACT, _LAYERS[orm], anomaly=Anomaly.UNHANDLED_REFUSAL)
    return _FOR_FAILURES[failure.cause]


def advice_for_early_start(orm: OrmName) -> str:
    means = ", with transaction.on_commit()" if orm is OrmName.DJANGO else ""
    return f"enqueue the task only after the last write has been committed{means}"


def advice_for_crash(crash: HarmfulCrash, kind: Kind, steps: tuple[Step, Step] | None, orm: OrmName) -> str:
    harm = crash.harm
    if harm.subject == THE_CACHE:
        return "give the entry in the cache, or the key in Redis, a timeout"
    is_repeated = harm.symptom in (Symptom.APPLIED_TWICE, Symptom.LEFTOVERS)
    if is_repeated and crash.parts[0].replayer.recording.delivery.retry.is_automatic:
        return _IDEMPOTENT
    if harm.symptom is Symptom.MAIL_TWICE:
        kind = Kind.ORPHANED_EFFECT  # a mail takes no idempotency key, so it must wait for the commit
    advice = remedy_for(kind, _LAYERS[orm], trigger=Trigger.KILL, effect=f"`{harm.subject}`")
    # SQLAlchemy has a transaction for each write, and the usual text for it already says to commit only once.
    has_transactions = steps and all(_is_in_transaction(step.statement, crash.once) for step in steps)
    if kind is Kind.PARTIAL_WRITE and orm is OrmName.DJANGO and has_transactions:
        advice = _TWO_TRANSACTIONS
    return f"store a time with the flag, and let it expire; or {advice}" if harm.is_stuck else advice


def _advice_on_locks(window: ReadWindow) -> str:
    """Say why the locks that the request takes up to its write do not protect the read, if it takes any."""
    read, act = window.read, window.act
    locks = [each for each in window.alone.statements if each.began < act.index and is_lock(each)]
    on_same_tables = [each for each in locks if each.effects.advisory_locks or _locked(each) & read.effects.tables]
    earlier = [each for each in locks if each.began <= read.began and is_held(each, read.began)]
    if any(each.began > read.began for each in on_same_tables) and read not in locks:
        return _TOO_LATE
    if not earlier:
        return _RELEASED if on_same_tables else ""
    if not window.held_locks:
        return _RELEASED
    if read in locks and act.statement and act.statement.effects.inserts:
        return _LOCKS_NOTHING
    return _STALE_DESPITE_LOCK


def _locked(statement: Statement) -> set[str]:
    return {region.name for region in statement.effects.locks}


def _only_writes_back(harm: Harm, window: ReadWindow) -> bool:
    """Return whether the request overwrites only cells that it does not change when it runs by itself."""
    own = {change.cell for change in window.alone.changes}
    lost = [change for change in harm.missing if change.table == harm.subject and change.verb is ChangeType.UPDATE]
    return bool(lost) and not any(change.cell in own for change in lost)


def _is_in_transaction(statement: Statement | None, run: RequestRun) -> bool:
    """Return whether the application has begun a transaction around a statement, and commits it."""
    ends = [each for each in run.statements if statement and each.ended == statement.committed]
    return any(end is not statement and end.request.text != AUTOMATIC_COMMIT for end in ends)
