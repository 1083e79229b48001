"""Names the symptom of a race."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from fencepost.findings.kinds import Symptom
from fencepost.model.effects import Attempt
from fencepost.web.data.findings import Scenario
from fencepost.web.data.rules import Rule
from fencepost.web.data.units import Ending, Intent, Reason
from fencepost.web.execution.changes import Change, Changes, ChangeType, distance, inserted_tables, without_times
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.replay.messages import EffectKind
from fencepost.web.triage.baseline import SerialBaseline
from fencepost.web.triage.evidence import gains_beyond_rows, proof_of_race
from fencepost.web.triage.failures import failure_of, locked_by
from fencepost.web.triage.harm import (
    THE_CACHE,
    Harm,
    Judgment,
    as_violation,
    first_written,
    is_only_redirected_elsewhere,
    lost_effects,
    surplus_effects,
    tables_of,
    worst,
    writes_of,
)


def judge_race(race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> Judgment:
    """Judge a race that no serial order explains, or that has broken an invariant."""
    judgment = _judge_outcome(race, baseline, scenario)
    return as_violation(judgment, race) if race.violations else judgment


def _judge_outcome(race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> Judgment:
    harm = _judge(race, baseline, scenario)
    if harm and not harm.is_excused:
        return harm
    in_logs = _judge(race.with_logs(), baseline.with_logs(), scenario)
    if in_logs and not in_logs.is_excused:
        return in_logs.as_note(Rule.LOG)
    return harm or in_logs or _judge_without_symptom(race, baseline)


def _judge(race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> Harm | None:
    def proven(harm: Harm | None) -> Harm | None:
        if harm is None or harm.is_excused:
            return harm
        return harm.shown_by(proof_of_race(harm, race, baseline, scenario))

    found = [_surplus_effect(race, baseline), _lost_effect(race, baseline), _server_error(race, baseline)]
    found.append(_unannounced_skew(race, baseline))
    harm = worst(map(proven, [*found, *_compare_rows(race, baseline, scenario)]))
    if not baseline.accepts_too_many(race):
        return harm
    if _one_gives_way(race, baseline):
        return worst([harm, Harm(Symptom.ACCEPTED_TWICE, _first_changed(race), rule=Rule.NO_GAIN)])

    has_more_rows = inserted_tables(race.changes) - inserted_tables(baseline.serial[0].changes)
    if has_more_rows or (race.changes and gains_beyond_rows(race, baseline, scenario)):
        return worst([proven(_gained_twice(race, baseline)), harm])
    claim = proven(_claimed_twice(race, baseline))
    # Other harm of the same rank says more than a claim, which shows only in the responses.
    if claim and harm and not harm.is_excused and harm.rule.rank <= claim.rule.rank:
        return harm
    return worst([harm, claim])


def _judge_without_symptom(race: RequestRun, baseline: SerialBaseline) -> Judgment:
    """Dismiss a race whose rows and effects look correct, if its responses and its references agree with them."""
    if baseline.accepts_too_many(race):
        return Harm(Symptom.ACCEPTED_TWICE, _first_changed(race), rule=Rule.SHARED_SESSION)

    with_same_rows = [run for run in baseline.serial if run.linked_changes == race.linked_changes]
    if explaining := [run for run in with_same_rows if run.outlines == race.outlines]:
        is_declared = all(run.declared_changes != race.declared_changes for run in explaining)
        return Rule.DECLARED if is_declared else Rule.INCIDENTAL
    if _is_clean_refusal(race, baseline):
        return Rule.CLEAN_REFUSAL

    expected = baseline.nearest(race.changes).changes
    extra = race.changes - expected
    missing = expected - race.changes
    subject = first_written(race, tables_of(extra + missing)) or _first_changed(race)
    return Harm(Symptom.NOT_SERIALIZABLE, subject, extra, missing)


def _is_clean_refusal(race: RequestRun, baseline: SerialBaseline) -> bool:
    """Return whether only the other request has left rows, and nobody counts on the work of the one that was refused.

    A caller who gets a 409 can try again. A task that gives up, or a view that answers 200 without doing its work, has
    lost that work, unless a serial run refuses it, too.
    """
    refused = baseline.refused(race)
    losers = [actor for actor in (0, 1) if refused[actor]]
    if len(losers) == 1:
        serial = baseline.serial[1 - losers[0]]  # a refusal may store that it has happened
        allowed = [baseline.alone[1 - losers[0]], *([serial] if baseline.refused(serial) == refused else [])]
        leaves_nothing = any(run.linked_changes == race.linked_changes for run in allowed)
    else:
        leaves_nothing = bool(losers) and not race.changes

    def knows_or_loses_nothing(actor: int) -> bool:
        response = race.results[actor].response
        has_caller = baseline.parts[actor].replayer.recording.kind.has_caller
        is_told = response is not None and response.ending is not Ending.ACCEPTED and has_caller
        return is_told or without_times(race.changes) == without_times(baseline.serial[1 - actor].changes)

    return leaves_nothing and all(map(knows_or_loses_nothing, losers))


def _first_changed(race: RequestRun) -> str:
    return first_written(race, tables_of(race.changes) or race.observation.changed_tables) or THE_CACHE


def _allowed_changes(race: RequestRun, baseline: SerialBaseline) -> list[Changes]:
    """Return the changes of each correct outcome. A request that was refused may count as not having run."""
    refused = baseline.refused(race)
    allowed = [run.changes for run in baseline.serial]
    allowed += [baseline.alone[1 - actor].changes for actor in (0, 1) if refused[actor]]
    return [*allowed, Counter()] if all(refused) else allowed


def _one_gives_way(race: RequestRun, baseline: SerialBaseline) -> bool:
    """Return whether a request that is answered as a success has skipped what a refusal skips, and so gains nothing.

    That is not so if it makes all of its writes, and merely ignores that their conditions match no row.
    """
    if race.logins > baseline.serial[0].logins:
        return False
    for actor, serial in enumerate(reversed(baseline.serial)):  # the order in which that actor comes second
        refused = {table for each in writes_of(serial, actor) for table in each.effects.written_tables}
        gains = baseline.alone[actor].data_tables - refused
        usual = [each for each in writes_of(baseline.alone[actor], 0) if each.effects.written_tables & gains]
        made = [each for each in writes_of(race, actor) if each.effects.written_tables & gains]
        if len(made) < len(usual) and not any(each.has_changed_rows for each in made):
            return True
    return False


def _gained_twice(race: RequestRun, baseline: SerialBaseline) -> Harm:
    """Return the harm of two requests that have both gained something.

    The subject is what was gained. A request may first write something else, such as the time of its visit.
    """
    changes = race.changes
    expected = baseline.nearest(changes).changes
    extra, missing = changes - expected, expected - changes
    written = tables_of(changes)
    gained = tables_of(without_times(extra)) | (written & race.testbed.contended)
    subject = first_written(race, gained or written)
    return Harm(Symptom.ACCEPTED_TWICE, subject, extra, missing, former_subject=first_written(race, written))


def _unannounced_skew(race: RequestRun, baseline: SerialBaseline) -> Harm | None:
    """Return the harm of two requests that both change their row, although the second of a serial run leaves its own.

    A view may redirect to the same page whether or not it has refused, and tell that only in a flash message.
    """
    if baseline.refuses_second or not baseline.is_for_siblings:
        return None
    ours = without_times(baseline.alone[0].changes)
    theirs = without_times(baseline.alone[1].changes)
    allows_only_first = [without_times(run.changes) for run in baseline.serial] == [ours, theirs]
    return _gained_twice(race, baseline) if allows_only_first and without_times(race.changes) == ours + theirs else None


def _claimed_twice(race: RequestRun, baseline: SerialBaseline) -> Harm | None:
    """Judge two requests that have both made the write that should stop the second. Only the responses show it."""
    changes = race.changes
    updates = Counter(change for change in changes if change.verb is ChangeType.UPDATE)
    # Moving a time, as a cooldown does, is not among the changes.
    tables = tables_of(without_times(updates) or updates or changes) or race.data_tables
    refusal = baseline.serial[0].results[1].response
    if not tables or refusal is None:
        return None
    is_repeated_delete = baseline.recording.intent is Intent.DELETE and refusal.reason is not Reason.TOO_LATE
    rule = Rule.REPEATED_DELETE if is_repeated_delete else Rule.NO_EVIDENCE
    return Harm(Symptom.ACCEPTED_TWICE, first_written(race, tables), rule=rule)


def _compare_rows(race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> Sequence[Harm]:
    """Return the symptoms in the rows. There are several if it takes their evidence to choose between them."""
    changes = race.changes
    expected = min(_allowed_changes(race, baseline), key=lambda each: distance(each, changes))
    if changes == expected:
        return []
    extra, missing = changes - expected, expected - changes

    def harm(symptom: Symptom, about: Changes) -> Harm:
        return Harm(symptom, first_written(race, tables_of(without_times(about) or about)), extra, missing)

    if any(_has_failed(race, baseline, actor) for actor in (0, 1)):
        only_adds_rows = not missing and all(change.verb is ChangeType.INSERT for change in extra)
        return [harm(Symptom.LEFTOVERS if only_adds_rows else Symptom.HALF_DONE, extra + missing)]
    if lost := _lost_update(changes, baseline, scenario, without_times(missing)):
        return [harm(Symptom.LOST_UPDATE, Counter([lost]))]
    alone = [run.changes for run in baseline.alone]
    numbers = Counter(change for change in extra if change.is_quantity and not any(change in each for each in alone))
    found = [harm(Symptom.APPLIED_TWICE, numbers)] if numbers else []
    if surplus := inserted_tables(changes) - inserted_tables(expected):
        found.append(Harm(Symptom.DUPLICATE_ROWS, first_written(race, surplus), extra, missing))
        return [replace(each, former_subject=harm(each.symptom, extra).subject) for each in found]
    if found:
        return found
    if scenario is Scenario.DOUBLE_SUBMIT and changes == alone[0]:
        return [harm(Symptom.LOST_UPDATE, extra + missing).as_note(Rule.SECOND_CLICK)]
    if lost := _lost_update(changes, baseline, scenario, missing):  # that of a time, which is the last resort
        return [harm(Symptom.LOST_UPDATE, Counter([lost]))]
    return [harm(Symptom.NOT_SERIALIZABLE, extra + missing)]


def _has_failed(race: RequestRun, baseline: SerialBaseline, actor: int) -> bool:
    """Return whether a request of a race has stopped before its work was done."""
    return baseline.refused(race)[actor] and not is_only_redirected_elsewhere(race, actor, baseline.alone[actor])


def _lost_update(changes: Changes, baseline: SerialBaseline, scenario: Scenario, missing: Changes) -> Change | None:
    """Return a missing change of a cell that has the value which one of the requests leaves by itself."""

    def value_in(some: Changes, wanted: Change) -> str:
        return next((change.after for change in some if change.cell == wanted.cell), wanted.before)

    for change in sorted(missing):
        # If a user asks for the same text or flag twice, it does not matter which request wins.
        counts = change.is_quantity or (change.verb is ChangeType.UPDATE and scenario is not Scenario.DOUBLE_SUBMIT)
        is_overwritten = any(value_in(changes, change) == value_in(run.changes, change) for run in baseline.alone)
        if counts and is_overwritten:
            return change
    return None


def _attempts(race: RequestRun, baseline: SerialBaseline) -> list[Attempt]:
    return [Attempt(*each) for each in zip(race.effect_calls, baseline.accepted(race), strict=True)]


def _surplus_effect(race: RequestRun, baseline: SerialBaseline) -> Harm | None:
    by_order = [surplus_effects(race, _attempts(race, baseline), serial) for serial in baseline.serial]
    if not all(by_order):
        return None
    effect = min(by_order[0], key=lambda each: (each.is_guess, each.kind is EffectKind.MAIL))
    symptom = Symptom.MAIL_TWICE if effect.kind is EffectKind.MAIL else Symptom.EFFECT_TWICE
    return Harm(symptom, effect.call.name, effect=effect)


def _lost_effect(race: RequestRun, baseline: SerialBaseline) -> Harm | None:
    """Return the harm of an effect that each serial order has, but the race does not.

    Each request may have left it to the other one, like a mail that is due when the last item is done.
    """
    if not all(baseline.accepted(race)) or all(race.changes != run.changes for run in baseline.serial):
        return None
    by_order = [lost_effects(race, _attempts(race, baseline), serial) for serial in baseline.serial]
    if not all(by_order):
        return None
    effect = by_order[0][0]
    return Harm(Symptom.EFFECT_LOST, effect.call.name, effect=effect)


def _server_error(race: RequestRun, baseline: SerialBaseline) -> Harm | None:
    def errors(run: RequestRun) -> int:
        return sum(result.has_failed for result in run.results)

    if errors(race) <= max(map(errors, baseline.serial)):
        return None
    failed = [statement for statement in race.statements if statement.response.error]
    tables = {region.name for statement in failed[-1:] for region in statement.effects.regions}
    changes = race.changes
    former_subject = first_written(race, tables or tables_of(changes))
    failure = failure_of(race)
    if failure is None:  # the application has chosen that answer
        return Harm(Symptom.SERVER_ERROR, former_subject)
    subject = first_written(race, tables or tables_of(without_times(changes) or changes))
    locks = [locked_by(order.wanted) for order in failure.lock_orders]  # which side fails depends on the schedule
    expected = min(_allowed_changes(race, baseline), key=lambda each: distance(each, changes))
    return Harm(
        Symptom.SERVER_ERROR,
        min(locks, default=subject),
        changes - expected,
        expected - changes,
        is_exception=True,
        former_subject=former_subject,
    )
