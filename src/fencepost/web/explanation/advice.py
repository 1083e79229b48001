"""Puts the advice for a finding into words. ``fixes/candidates.py`` says which steps the runs of a race support."""

import re
from dataclasses import replace

from fencepost.base.call_sites import CallStack
from fencepost.base.text import listed
from fencepost.findings.data_layers import DataLayer
from fencepost.findings.kinds import Anomaly, Kind, Symptom, Trigger
from fencepost.findings.locations import location_of
from fencepost.findings.paths import short_path
from fencepost.findings.remedies import Circumstances, in_terms_of, remedy_for
from fencepost.races.statements import Statement
from fencepost.storage.postgres.backend import AUTOMATIC_COMMIT
from fencepost.web.data.edits import UniqueConstraint
from fencepost.web.data.findings import Scenario
from fencepost.web.data.recordings import OrmName
from fencepost.web.execution.call_sites import application_sites, definition_around, without_overrides
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.explanation.blame import enclosing_lines
from fencepost.web.explanation.fixes.candidates import Lock, NarrowSave, Way, candidates_for
from fencepost.web.explanation.fixes.functions import Function
from fencepost.web.explanation.places import ReadWindow, data_writes, is_lock
from fencepost.web.replay.messages import Effect, EffectKind
from fencepost.web.scenarios.crashes import HarmfulCrash
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.triage.failures import Failure, FailureCause, failure_of, locked_by
from fencepost.web.triage.harm import THE_CACHE

_LAYERS = {OrmName.DJANGO: DataLayer.DJANGO, OrmName.SQLALCHEMY: DataLayer.SQLALCHEMY}
_OUTER_JOIN = re.compile(r"\b(LEFT|RIGHT|FULL|OUTER)\s+JOIN\b", re.IGNORECASE)

_IDEMPOTENT = "record in the same transaction that the work is done, and let the task check that first"
_LOCKS = {
    Way.IN_READ: "read {table} with {lock}{read}",
    Way.BEFORE_READ: "lock the row of {table} with {lock} before the read{read}",
}
_RELOAD = "{function}() may get a stale row of {table}; first load it again with {reload}, and use only those values"
_CONSTRAINT = "unless other code adds such rows on purpose, {step}, and {catch_duplicate}"
"""A constraint is checked against only one test. A table may get its first row once, and later ones from elsewhere."""
_TRY_FIXES = "the runs support no single step, but --fencepost-try-fixes tries the usual ones"


def advice_for_race(
    race: HarmfulRace, scenario: Scenario, kind: Kind, anomaly: Anomaly, window: ReadWindow | None
) -> str:
    layer = _LAYERS[race.baseline.recording.orm]
    failure = failure_of(race.run) if race.harm.is_exception else None
    if failure and (advice := _advice_for_failure(failure, layer)):
        return advice
    if kind is Kind.DUPLICATE_EFFECT or (kind, anomaly) == (Kind.CHECK_THEN_ACT, Anomaly.STALE_SUBQUERY):
        return remedy_for(kind, layer, anomaly=anomaly, trigger=Trigger.CONCURRENCY, effect=f"`{race.harm.subject}`")
    if window is None:
        return _general_advice(race.harm.subject, None)

    for candidate in candidates_for(race, scenario, window):
        match candidate:
            case UniqueConstraint():
                step = in_terms_of(layer, _CONSTRAINT, step=candidate.instruction)
                return _flaw_of_lock(window) + step
            case NarrowSave(write, columns):
                line = _at(without_overrides(write.request.stack))
                return f"pass update_fields to the save(){line}, which writes back {listed(sorted(columns))} unchanged"
            case Lock(way=Way()):
                if step := _describe_lock(candidate, race):
                    return _flaw_of_lock(window) + step + ("; handle the case that the row is gone" if failure else "")
    return _general_advice(race.harm.subject, window)


def _general_advice(subject: str, window: ReadWindow | None) -> str:
    """Return what must become atomic, for a race whose runs support no single step."""
    if window is None or window.is_too_late_for(subject):
        return f"make all steps of the request that concern {subject} atomic; {_TRY_FIXES}"
    read, act = _lines_of(window)
    tables = listed(sorted(window.read.effects.tables))
    step = "write" if window.act.statement else "call"
    return f"{_flaw_of_lock(window)}make the read of {tables}{read} and the {step}{act} atomic; {_TRY_FIXES}"


def _advice_for_failure(failure: Failure, layer: DataLayer) -> str:
    """Return how to handle or avoid a refusal of the database, or an empty string if that takes a lock."""
    if failure.cause is FailureCause.DUPLICATE_KEY:
        return remedy_for(Kind.CHECK_THEN_ACT, layer, anomaly=Anomaly.UNHANDLED_REFUSAL)
    if failure.cause is FailureCause.STALE_ROW:
        return ""
    match sorted({locked_by(order.held) for order in failure.lock_orders}):
        case [table]:
            return f"lock the rows of {table} in the same order everywhere, such as that of their keys"
        case [one, other]:
            return f"let both requests lock {one} before {other}, or both the other way round"
    return "catch the error, and run the whole transaction again"


def _describe_lock(lock: Lock, race: HarmfulRace) -> str:
    """Return the step that takes a lock, or an empty string if the project has no line for it."""
    window = lock.window
    orm = race.baseline.recording.orm
    circumstances = _circumstances(lock, orm)
    read, act = _lines_of(window)
    if is_lock(window.read) and lock.way is Way.IN_READ:
        text = "the lock is released before the write; keep the read{read} and the write{act} in one transaction"
    elif lock.way and read and not _loads_argument(window.read):
        text = _LOCKS[lock.way]
        if not circumstances.has_transaction:
            text += ", and commit nothing until " + ("that line" if act == read else "the code{act}") + " has written"
    elif lock.way is Way.IN_READ and act:  # a library or a caller has loaded the instance
        text = _RELOAD
    else:
        return ""
    text += "{others}{provisos}"
    others = ""
    if lock.further:
        others += f"; also lock the row of {lock.further.table} for the read{_lines_of(lock.further.window)[0]}"
    if lock.is_for_both:
        others += f"; take the same lock in {race.baseline.parts[1 - window.actor].replayer.recording.endpoint}"
    function = window.place.location.function if window.place.location else "the view"
    fields = {"table": lock.table, "read": read, "act": act, "function": function, "others": others}
    return in_terms_of(_LAYERS[orm], text, circumstances, **fields)


def _flaw_of_lock(window: ReadWindow) -> str:
    """Return a clause on why a lock that the request takes on the tables of a read does not protect it."""
    read = window.read
    earlier = [each for each in window.alone.statements if each.began < window.act.index]
    locks = [each for each in earlier if is_lock(each) and each.effects.tables & read.effects.tables]
    if locks and (read.has_found_nothing or all(each.has_found_nothing for each in locks)):
        return "a lock holds only the rows that exist, so it does not keep out a new one; "
    return "the lock is taken only after the read; " if locks and locks[0].began > read.began else ""


def _lines_of(window: ReadWindow) -> tuple[str, str]:
    """Return where the read and the act are, within one function if possible."""
    read, act = window.read.request.stack, without_overrides(window.act.stack)
    lines = enclosing_lines(read, window.act.stack)
    return (_at(lines[:1]), _at(lines[1:])) if lines and lines[0] != lines[1] else (_at(read), _at(act))


def _at(stack: CallStack) -> str:
    sites = application_sites(stack)
    return f" at {short_path(sites[0].path)}:{sites[0].line}" if sites else ""


def advice_for_early_start(orm: OrmName) -> str:
    means = ", with transaction.on_commit()" if orm is OrmName.DJANGO else ""
    return f"enqueue the task only after the last write has been committed{means}"


def advice_for_crash(crash: HarmfulCrash, kind: Kind, orm: OrmName) -> str:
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
    if harm.is_stuck:
        return "store a time with the flag, and let it expire"
    advice = remedy_for(kind, layer, trigger=Trigger.KILL, effect=f"`{harm.subject}`", circumstances=circumstances)
    writes = [each.request.stack for each in data_writes(crash.once) if application_sites(each.request.stack)]
    if kind is not Kind.PARTIAL_WRITE or len(writes) <= 1:
        return advice
    if lines := enclosing_lines(writes[0], writes[-1]):
        text = "make all writes of {function}() in {transaction}{and_defer}"
        advice = in_terms_of(layer, text, circumstances, function=location_of(lines[0]).function)
    return advice + _proviso_for_batch(writes[0])


def _proviso_for_batch(first_write: CallStack) -> str:
    """Return a clause on the loop around the first write, if there is one.

    A command may store each mail of a mailbox, and then delete it there. A rollback of the whole loop would lose those
    mails. The runs cannot show that, since the test has mocked the mailbox.
    """
    for site in application_sites(first_write):
        function = Function.at(site)
        if function and (loops := function.loops_around(site.line)):
            innermost_line = max(loop.lineno for loop in loops)
            return (
                f"; if the loop at {short_path(site.path)}:{innermost_line} does something "
                "irreversible, such as deleting a message, give each iteration its own transaction instead"
            )
    return ""


def _circumstances(lock: Lock, orm: OrmName) -> Circumstances:
    read, alone = lock.window.read, lock.window.alone
    has_transaction = _is_in_transaction(read, alone) and read.committed >= lock.window.act.index
    earlier = [each for each in alone.statements if each.began < read.began and not each.effects.writes]
    changed_rows = {change.row for change in alone.changes if change.row and change.table == lock.table}
    return replace(
        Circumstances(has_transaction=True) if has_transaction else _with_new_transaction(alone, orm),
        has_outer_join=lock.way is Way.IN_READ and bool(_OUTER_JOIN.search(read.request.text)),
        is_loaded=lock.table in read.effects.tables and any(lock.table in each.effects.tables for each in earlier),
        has_several_rows=len(changed_rows) > 1,
        new_lock_order=_new_lock_order(lock),
    )


def _new_lock_order(lock: Lock) -> tuple[str, ...]:
    """Return the table to lock and another one, if the request now updates the other one first."""
    later = [each for each in data_writes(lock.window.alone) if each.began > lock.window.read.began]
    updated = [name for each in later for name in sorted(region.name for region in each.effects.updates)]
    return (lock.table, updated[0]) if lock.table in updated and lock.table != updated[0] else ()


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


def _is_in_transaction(statement: Statement | None, run: RequestRun) -> bool:
    """Return whether the application has begun a transaction around a statement, and commits it."""
    ends = [each for each in run.statements if statement and each.ended == statement.committed]
    return any(end is not statement and end.request.text != AUTOMATIC_COMMIT for end in ends)


def _loads_argument(read: Statement) -> bool:
    """Return whether a read is in the line of a ``def``, where the replay of a direct call loads the arguments."""
    site = read.request.stack[0]
    function = definition_around(site.path, site.line)
    return function is not None and site.line < function.body[0].lineno
