"""Chooses the advice for a finding. The usual fix is no help if the request has that lock or transaction already."""

import ast
import functools
import linecache
import math
import re
from dataclasses import replace

from fencepost.base.call_sites import CallSite
from fencepost.base.text import listed
from fencepost.findings.data_layers import DataLayer
from fencepost.findings.kinds import Anomaly, Kind, Symptom, Trigger
from fencepost.findings.remedies import Circumstances, in_terms_of, remedy_for
from fencepost.races.statements import Statement
from fencepost.storage.postgres.backend import AUTOMATIC_COMMIT
from fencepost.web.data.recordings import OrmName
from fencepost.web.execution.call_sites import name_of
from fencepost.web.execution.changes import ChangeType
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.explanation.fixes.constraints import constraint_against
from fencepost.web.explanation.places import ReadWindow, SoloStep, is_held, is_lock
from fencepost.web.replay.messages import Effect, EffectKind
from fencepost.web.scenarios.crashes import HarmfulCrash
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.triage.failures import Failure, FailureCause
from fencepost.web.triage.harm import THE_CACHE, Harm
from fencepost.web.triage.values import lookups

_LAYERS = {OrmName.DJANGO: DataLayer.DJANGO, OrmName.SQLALCHEMY: DataLayer.SQLALCHEMY}
_FIXED_BY_LOCK = (Kind.LOST_UPDATE, Kind.CHECK_THEN_ACT, Kind.RACE_CONDITION, Kind.LOST_EFFECT)
_OUTER_JOIN = re.compile(r"\b(LEFT|RIGHT|FULL|OUTER)\s+JOIN\b", re.IGNORECASE)

_GIVEN = (
    "the instance that is passed to {function}() may be stale; "
    "first load it again with {reload}, and use only those values{provisos}"
)
_STALE_CHECK = "read {table} with {lock} before the check{provisos}"
_MISSING_ROW = "before the check of {table}, lock a parent row where it is first read, with {lock}{provisos}"
_NOT_UNIQUE = "add a unique constraint on {key}, and {catch_duplicate}"
_STALE_ROW = "read the row of {table} with {lock}{provisos}"
_COMMITS_BETWEEN = "; do not commit between the read and the write"
_RELEASED = "the lock is released before the write; keep the read and the write in one transaction{and_defer}"
_TOO_LATE = "the lock is taken only after the read; read again with {lock}, and use only those values"
_LOCKS_NOTHING = "a lock holds only the rows that exist, so it does not keep out a new one; {step}"
_STALE_DESPITE_LOCK = (
    "the lock that is held during the read does not keep the other request out; "
    "have both lock the same row, such as the one that is read"
)
_WRITES_BACK = "save only the columns that the request changes; it now also writes back those that it has merely read"
_TWO_TRANSACTIONS = "the two writes are committed separately; extend the transaction so that it has both{and_defer}"
_IDEMPOTENT = "record in the same transaction that the work is done, and let the task check that first"
_FOR_FAILURES = {
    FailureCause.DEADLOCK: "take the locks in the same order everywhere; sort the rows of one table by their key",
    FailureCause.ABORTED: "catch the error, and run the whole transaction again",
    FailureCause.STALE_ROW: "read the row with {lock} from the start, and handle the case that it has changed or gone",
}


def advice_for_race(race: HarmfulRace, kind: Kind, anomaly: Anomaly, window: ReadWindow | None, orm: OrmName) -> str:
    harm = race.harm
    layer = _LAYERS[orm]
    circumstances = _circumstances(window, orm) if window else Circumstances(allows_relative_update=False)
    is_duplicate = harm.symptom is Symptom.DUPLICATE_ROWS and any(lookups(race.baseline.alone[0], harm.subject))
    if is_duplicate or (window and anomaly is not Anomaly.UNHANDLED_REFUSAL and _inserts_what_it_missed(window)):
        anomaly = Anomaly.PREDICATE_WRITE_SKEW  # whatever else the schedule shows
    if window and kind in _FIXED_BY_LOCK and anomaly is not Anomaly.UNHANDLED_REFUSAL and _has_no_row_to_lock(window):
        kind = Kind.CHECK_THEN_ACT  # the texts for the other kinds say to lock the row that is read
        anomaly = Anomaly.PREDICATE_WRITE_SKEW
    if window is None or kind not in _FIXED_BY_LOCK or anomaly is Anomaly.UNHANDLED_REFUSAL:
        return _usual_step(kind, anomaly, harm, layer, circumstances)

    advice = _step_for_window(race, kind, anomaly, window, circumstances)
    on_locks = _advice_on_locks(window)
    if not on_locks and kind is Kind.LOST_UPDATE and _only_writes_back(harm, window):
        return _WRITES_BACK + (", so pass update_fields to save()" if orm is OrmName.DJANGO else "")
    stack = window.read.request.stack
    if stack and _is_definition(stack[0]):  # the replay of a direct call loads the arguments there
        advice = in_terms_of(layer, _GIVEN, circumstances, function=name_of(stack[0]))
    elif on_locks:
        circumstances = replace(circumstances, is_loaded=True, has_transaction=True)
        step = _step_for_new_row(race, window, circumstances) if on_locks == _LOCKS_NOTHING else ""
        return in_terms_of(layer, on_locks, circumstances, step=step)
    # SQLAlchemy begins a transaction by itself, so only a commit can release the lock too early.
    commits_between = orm is OrmName.SQLALCHEMY and window.read.committed < window.act.index
    return advice + _COMMITS_BETWEEN if commits_between and window.act.statement else advice


def _usual_step(kind: Kind, anomaly: Anomaly, harm: Harm, layer: DataLayer, circumstances: Circumstances) -> str:
    effect = f"`{harm.subject}`"
    return remedy_for(
        kind, layer, anomaly=anomaly, trigger=Trigger.CONCURRENCY, effect=effect, circumstances=circumstances
    )


def _step_for_window(
    race: HarmfulRace, kind: Kind, anomaly: Anomaly, window: ReadWindow, circumstances: Circumstances
) -> str:
    """Return the one step that suits a stale read. A lock comes before a relative update, since it always works."""
    layer = _LAYERS[race.baseline.recording.orm]
    if kind is Kind.LOST_UPDATE:
        return in_terms_of(layer, _STALE_ROW, circumstances, table=_stale_table(race, window))
    if kind is not Kind.CHECK_THEN_ACT or anomaly is Anomaly.STALE_SUBQUERY:
        return _usual_step(kind, anomaly, race.harm, layer, circumstances)
    if anomaly is Anomaly.PREDICATE_WRITE_SKEW:
        return _step_for_new_row(race, window, circumstances)
    return in_terms_of(layer, _STALE_CHECK, circumstances, table=_stale_table(race, window))


def _step_for_new_row(race: HarmfulRace, window: ReadWindow, circumstances: Circumstances) -> str:
    """Return how to keep out a row that a check has not found: with a constraint, or else by a lock on its parent."""
    layer = _LAYERS[race.baseline.recording.orm]
    name = _stale_table(race, window)
    constraint = constraint_against(race, window)
    if constraint and not constraint.foldings:
        condition = f" where {constraint.condition}" if constraint.condition else ""
        return in_terms_of(layer, _NOT_UNIQUE, key=f"{name} ({', '.join(constraint.columns)}){condition}")
    table = window.alone.testbed.seed.catalog.tables.get(name)
    has_no_parent = table is not None and not table.foreign_keys
    if constraint or (has_no_parent and window.read.has_found_nothing):
        return in_terms_of(layer, _NOT_UNIQUE, key=f"what the check looks for in {name}")
    return in_terms_of(layer, _MISSING_ROW, circumstances, table=name)


def _stale_table(race: HarmfulRace, window: ReadWindow) -> str:
    tables = window.read.effects.tables
    return race.harm.subject if race.harm.subject in tables else listed(sorted(tables))


def advice_for_failure(failure: Failure, orm: OrmName) -> str:
    if failure.cause is FailureCause.DUPLICATE_KEY:
        return remedy_for(Kind.CHECK_THEN_ACT, _LAYERS[orm], anomaly=Anomaly.UNHANDLED_REFUSAL)
    return in_terms_of(_LAYERS[orm], _FOR_FAILURES[failure.cause])


def advice_for_early_start(orm: OrmName) -> str:
    means = ", with transaction.on_commit()" if orm is OrmName.DJANGO else ""
    return f"enqueue the task only after the last write has been committed{means}"


def advice_for_crash(crash: HarmfulCrash, kind: Kind, steps: tuple[SoloStep, SoloStep] | None, orm: OrmName) -> str:
    harm = crash.harm
    if harm.subject == THE_CACHE:
        return "give the entry in the cache, or the key in Redis, a timeout"
    is_repeated = harm.symptom in (Symptom.APPLIED_TWICE, Symptom.LEFTOVERS)
    if is_repeated and crash.parts[0].replayer.recording.delivery.retry.is_automatic:
        return _IDEMPOTENT
    if harm.symptom is Symptom.MAIL_TWICE:
        kind = Kind.ORPHANED_EFFECT  # a mail takes no idempotency key, so it must wait for the commit
    layer = _LAYERS[orm]
    circumstances = _with_new_transaction(crash.once, orm)
    advice = remedy_for(kind, layer, trigger=Trigger.KILL, effect=f"`{harm.subject}`", circumstances=circumstances)
    # SQLAlchemy has a transaction for each write, and the usual text for it already says to commit only once.
    has_transactions = steps and all(_is_in_transaction(step.statement, crash.once) for step in steps)
    if kind is Kind.PARTIAL_WRITE and orm is OrmName.DJANGO and has_transactions:
        advice = in_terms_of(layer, _TWO_TRANSACTIONS, circumstances)
    return "store a time with the flag, and let it expire" if harm.is_stuck else advice


def _circumstances(window: ReadWindow, orm: OrmName) -> Circumstances:
    read = window.read
    alone = window.alone
    has_transaction = _is_in_transaction(read, alone) and read.committed >= window.act.index
    earlier = [each for each in alone.statements if each.began < read.began and not each.effects.writes]
    rows = {
        (change.table, change.row) for change in alone.changes if change.row and change.table in read.effects.tables
    }
    has_several_rows = len(rows) > len({table for table, _ in rows})
    return replace(
        Circumstances(has_transaction=True) if has_transaction else _with_new_transaction(alone, orm),
        has_outer_join=bool(_OUTER_JOIN.search(read.request.text)),
        is_loaded=any(each.effects.tables & read.effects.tables for each in earlier),
        allows_relative_update=False,
        has_several_rows=has_several_rows,
        new_lock_order=_new_lock_order(window),
    )


def _inserts_what_it_missed(window: ReadWindow) -> bool:
    """Return whether the check depends on the absence of a row, which cannot be locked."""
    write = window.act.statement
    return bool(write and write.effects.inserts and write.effects.written_tables & window.read.effects.tables)


def _has_no_row_to_lock(window: ReadWindow) -> bool:
    """Return whether the read finds no row, and the request goes on to insert one."""
    return window.read.has_found_nothing and _inserts_after_read(window, before=math.inf)


def _inserts_after_read(window: ReadWindow, before: float) -> bool:
    read = window.read
    later = [each for each in window.alone.statements if read.began < each.began < before]
    return any(region.name in read.effects.tables for each in later for region in each.effects.inserts)


def _locks_nothing(lock: Statement, window: ReadWindow) -> bool:
    """Return whether a lock would find no row at the time of the read, as in ``update_or_create()`` of a new row."""
    if lock.effects.advisory_locks:
        return False
    has_own_row = window.read.has_found_nothing and _inserts_after_read(window, before=lock.began)
    return lock.has_found_nothing or has_own_row


def _new_lock_order(window: ReadWindow) -> tuple[str, ...]:
    """Return the table of the read and another one, if the request updates the other one in between."""
    later = [each for each in window.alone.statements if each.began > window.read.began]
    updated = [name for each in later for name in sorted(region.name for region in each.effects.updates)]
    own = next((table for table in updated if table in window.read.effects.tables), None)
    return (own, updated[0]) if own and own != updated[0] else ()


def _with_new_transaction(run: RequestRun, orm: OrmName) -> Circumstances:
    """Return the effects that one transaction around the writes would bring before its commit.

    In Django, that transaction usually lasts to the end of the function.
    """
    commits = [each.committed for each in run.statements if each.has_committed_writes]
    kinds = {}
    for index, action in enumerate(run.execution.actions):
        effect = action.response.details if action.response else None
        follows_commit = any(commit < index for commit in commits)
        is_enclosed = orm is OrmName.DJANGO or any(index < commit for commit in commits)
        if isinstance(effect, Effect) and not effect.call.idempotency_key and follows_commit and is_enclosed:
            kinds[effect.call.name] = effect.kind
    return Circumstances(
        enclosed_effects=[name for name, kind in kinds.items() if kind in (EffectKind.MAIL, EffectKind.TASK)],
        enclosed_calls=[name for name, kind in kinds.items() if kind is EffectKind.CALL],
    )


def _advice_on_locks(window: ReadWindow) -> str:
    """Say why the locks that the request takes up to its write do not protect the read, if it takes any."""
    read, act = window.read, window.act
    locks = [each for each in window.alone.statements if each.began < act.index and is_lock(each)]
    on_same_tables = [each for each in locks if each.effects.advisory_locks or _locked(each) & read.effects.tables]
    earlier = [each for each in locks if each.began <= read.began and is_held(each, read.began)]
    if on_same_tables and all(_locks_nothing(each, window) for each in on_same_tables):
        return _LOCKS_NOTHING  # it would not help to take such a lock earlier, or to keep it longer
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


def _is_definition(site: CallSite) -> bool:
    """Return whether a line has the ``def`` of a function, and nothing of its body."""
    function = _function_at(site)
    return function is not None and site.line < function.body[0].lineno


@functools.lru_cache(maxsize=256)
def _function_at(site: CallSite) -> ast.FunctionDef | ast.AsyncFunctionDef | None:
    """Return the innermost function around a line."""
    try:
        module = ast.parse("".join(linecache.getlines(site.path)))
    except (SyntaxError, ValueError):  # the lines of a template have the path of its file
        return None
    functions = [node for node in ast.walk(module) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)]
    around = [node for node in functions if node.lineno <= site.line <= (node.end_lineno or node.lineno)]
    return max(around, key=lambda node: node.lineno, default=None)
