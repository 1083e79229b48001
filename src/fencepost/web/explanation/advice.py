"""Puts the advice for a finding into words. It names no lock that has not passed ``fixes/trials.py``."""

from fencepost.base.call_sites import CallStack
from fencepost.base.text import listed
from fencepost.findings.data_layers import DataLayer
from fencepost.findings.kinds import Anomaly, Kind, Symptom, Trigger
from fencepost.findings.locations import location_of
from fencepost.findings.paths import short_path
from fencepost.findings.remedies import Circumstances, in_terms_of, remedy_for
from fencepost.races.statements import Statement
from fencepost.storage.postgres.backend import AUTOMATIC_COMMIT
from fencepost.web.data.edits import SourceEdit, UniqueConstraint, advice_on_order
from fencepost.web.data.findings import Scenario
from fencepost.web.data.footprints import Footprint
from fencepost.web.data.recordings import OrmName
from fencepost.web.execution.call_sites import application_sites, without_overrides
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.explanation.blame import enclosing_lines
from fencepost.web.explanation.fixes.candidates import NarrowSave, steps_without_lock
from fencepost.web.explanation.fixes.functions import Function
from fencepost.web.explanation.fixes.trials import LockTrials, TriedLock
from fencepost.web.explanation.places import ReadWindow, data_writes, is_held, is_lock
from fencepost.web.replay.messages import Effect, EffectKind
from fencepost.web.scenarios.crashes import HarmfulCrash
from fencepost.web.scenarios.pairs.survey import footprint_of
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.triage.failures import Failure, FailureCause, failure_of, locked_by
from fencepost.web.triage.harm import THE_CACHE, Harm

_LAYERS = {OrmName.DJANGO: DataLayer.DJANGO, OrmName.SQLALCHEMY: DataLayer.SQLALCHEMY}

_IDEMPOTENT = "record in the same transaction that the work is done, and let the task check that first"
_CONSTRAINT = "unless other code adds such rows on purpose, {step}, and {catch_duplicate}"
"""A constraint is checked against only one test. A table may get its first row once, and later ones from elsewhere."""
_PASSED = "with that, a replay of this race has passed"
_TRY_FIXES = "no single step is known to work, but --fencepost-try-fixes tries the usual ones"


def advice_for_race(
    race: HarmfulRace,
    scenario: Scenario,
    kind: Kind,
    anomaly: Anomaly,
    window: ReadWindow | None,
    trials: LockTrials | None,
) -> str:
    """Return the advice. Without ``trials``, and for a note, it names no lock."""
    layer = _LAYERS[race.baseline.recording.orm]
    failure = failure_of(race.run) if race.harm.is_exception else None
    if failure and (advice := _advice_for_failure(failure, layer)):
        return advice
    if kind is Kind.DUPLICATE_EFFECT:
        return remedy_for(kind, layer, anomaly=anomaly, trigger=Trigger.CONCURRENCY, effect=f"`{race.harm.subject}`")
    if (kind, anomaly) == (Kind.CHECK_THEN_ACT, Anomaly.STALE_SUBQUERY):
        return "repeat the condition of the subquery in the outer WHERE"
    if window is None:
        return _general_advice(race.harm, None)

    match steps_without_lock(race, window):
        case [UniqueConstraint() as constraint, *_]:
            return _flaw_of_lock(window) + in_terms_of(layer, _CONSTRAINT, step=constraint.instruction)
        case [NarrowSave(write, columns), *_]:
            line = _at(without_overrides(write.request.stack))
            return f"pass update_fields to the save(){line}, which writes back {listed(sorted(columns))} unchanged"
    if trials and race.harm.is_error and (lock := trials.lock_against(race, scenario, window)):
        return _flaw_of_lock(window) + _describe_lock(lock, window, race.baseline.recording.orm)
    return _general_advice(race.harm, window)


def _general_advice(harm: Harm, window: ReadWindow | None) -> str:
    """Return what must become atomic."""
    hint = f"; {_TRY_FIXES}" if harm.is_error else ""
    if window is None or window.is_too_late_for(harm.subject):
        return f"make all steps of the request that concern {harm.subject} atomic{hint}"
    read, act = _lines_of(window)
    tables = listed(sorted(window.read.effects.tables))
    step = "write" if window.act.statement else "call"
    return f"{_flaw_of_lock(window)}make the read of {tables}{read} and the {step}{act} atomic{hint}"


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


def _describe_lock(lock: TriedLock, window: ReadWindow, orm: OrmName) -> str:
    """Return the edits of a lock, and what else they take that their own race cannot show."""
    edits = [edit for edit in lock.edits if isinstance(edit, SourceEdit)]
    steps = "; ".join(f"at {short_path(edit.site.path)}:{edit.site.line}, {edit.instruction}" for edit in edits)
    read, alone = window.read, window.alone
    advice = f"{steps}; {_PASSED}{_proviso_for_order(edits, footprint_of(alone), lock.footprint)}"
    if _is_in_transaction(read, alone) and read.committed >= window.act.index:
        return advice
    advice += in_terms_of(_LAYERS[orm], "{and_defer}", _with_new_transaction(alone, orm))
    stack = window.act.stack
    depths = [depth for depth, site in enumerate(stack, start=1) if site.function == edits[0].site.function]
    return advice + _proviso_for_batch(stack[: max(depths, default=0)])  # a loop further out is not in the transaction


def _proviso_for_order(edits: list[SourceEdit], before: Footprint, after: Footprint) -> str:
    """Return a clause on the order of the locks, if the new one may deadlock with other requests."""
    if tables := after.locked_in_turn | {edit.locks_in_turn for edit in edits if edit.locks_in_turn}:
        return f"; {advice_on_order(listed(sorted(tables)))}"
    reversals = [order for order in after.lock_orders - before.lock_orders if order[::-1] in before.lock_orders]
    return f"; lock {' before '.join(min(reversals))} everywhere, to avoid a deadlock" if reversals else ""


def _flaw_of_lock(window: ReadWindow) -> str:
    """Return a clause on why a lock that the request takes on the tables of a read does not protect it."""
    read = window.read
    earlier = [each for each in window.alone.statements if each.began < window.act.index]
    locks = [each for each in earlier if is_lock(each) and each.effects.tables & read.effects.tables]
    if locks and (read.has_found_nothing or all(each.has_found_nothing for each in locks)):
        return "a lock holds only the rows that exist, so it does not keep out a new one; "
    if locks and not any(is_held(each, window.act.index) for each in locks):
        return "the lock is released before the write; "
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
