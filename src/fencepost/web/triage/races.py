"""Names the symptom of a race. The package defines the terms."""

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
    check_judgment,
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
    check_judgment(judgment)
    return as_violation(judgment, race) if race.violations else judgment


def _judge_outcome(race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> Judgment:
    """Look for a symptom without the new rows of log tables, and then with them.

    A second line in an audit log is a note. Only a later request that goes wrong can still make it an error.
    """
    harm = _worst_symptom(race, baseline, scenario)
    if harm and not harm.is_excused:
        return harm
    in_logs = _worst_symptom(race.with_logs(), baseline.with_logs(), scenario)
    if in_logs and not in_logs.is_excused:
        return in_logs.as_note(Rule.LOG)
    return harm or in_logs or _judge_without_symptom(race, baseline)


def _worst_symptom(race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> Harm | None:
    """Return the most severe symptom of a race, with its proof if there is one."""

    def proven(harm: Harm | None) -> Harm | None:
        if harm is None or harm.is_excused:
            return harm
        return harm.shown_by(proof_of_race(harm, race, baseline, scenario))

    symptoms = [
        _surplus_effect(race, baseline),
        _lost_effect(race, baseline),
        _server_error(race, baseline),
        _unannounced_skew(race, baseline),
        *_compare_rows(race, baseline, scenario),
    ]
    harm = worst(map(proven, symptoms))
    if not baseline.accepts_too_many(race):
        return harm

    # Both requests were accepted, which no serial order does. How bad that is depends on what the second has got.
    if _one_gives_way(race, baseline):
        return worst([harm, Harm(Symptom.ACCEPTED_TWICE, _first_changed(race), rule=Rule.NO_GAIN)])
    has_more_rows = inserted_tables(race.changes) - inserted_tables(baseline.serial[0].changes)
    has_other_gain = race.changes and gains_beyond_rows(race, baseline, scenario)
    if has_more_rows or has_other_gain:
        return worst([proven(_gained_twice(race, baseline)), harm])

    claim = proven(_claimed_twice(race, baseline))
    if claim is None or harm is None or harm.is_excused:
        return worst([harm, claim])
    # A claim shows only in the responses. At the same rank, a wrong balance or a second mail tells the user more.
    is_claim_more_severe = claim.rule.rank < harm.rule.rank
    return claim if is_claim_more_severe else harm


def _judge_without_symptom(race: RequestRun, baseline: SerialBaseline) -> Judgment:
    """Judge a race whose rows and effects look correct. Dismiss it if its responses and references agree with them.

    What remains is a note: for example, two new lines that both refer to the same one of two new orders.
    """
    if baseline.accepts_too_many(race):  # no row shows it, so the check was on something like a flag in the session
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
    """Return whether a race has only got requests refused, as optimistic locking does, and no work is lost unnoticed.

    A caller who gets a 409 can try again. A task that gives up, or a view that answers 202 without doing its work, has
    lost that work, unless a serial run leaves it undone, too.
    """
    refused = baseline.refused(race)
    losers = [actor for actor in (0, 1) if refused[actor]]
    if not losers:
        return False
    if all(refused):
        losers_leave_nothing = not race.changes
    else:
        winner = refused.index(False)
        correct = [baseline.alone[winner]]
        if baseline.refused(baseline.serial[winner]) == refused:  # a refusal may store that it has happened
            correct.append(baseline.serial[winner])
        losers_leave_nothing = any(run.linked_changes == race.linked_changes for run in correct)

    def knows_or_loses_nothing(loser: int) -> bool:
        response = race.results[loser].response
        has_caller = baseline.parts[loser].replayer.recording.kind.has_caller
        is_told = has_caller and response is not None and response.ending is not Ending.ACCEPTED
        had_no_work = without_times(race.changes) == without_times(baseline.serial[1 - loser].changes)
        return is_told or had_no_work

    return losers_leave_nothing and all(map(knows_or_loses_nothing, losers))


def _first_changed(race: RequestRun) -> str:
    return first_written(race, tables_of(race.changes) or race.observation.changed_tables) or THE_CACHE


def _expected_changes(race: RequestRun, baseline: SerialBaseline) -> Changes:
    """Return the changes of the nearest correct outcome. A request that was refused may count as not having run."""
    refused = baseline.refused(race)
    correct = [run.changes for run in baseline.serial]
    correct += [baseline.alone[1 - actor].changes for actor in (0, 1) if refused[actor]]
    if all(refused):
        correct.append(Counter())
    changes = race.changes
    return min(correct, key=lambda each: distance(each, changes))


def _one_gives_way(race: RequestRun, baseline: SerialBaseline) -> bool:
    """Return whether one of two accepted requests has noticed the other, and has skipped its work.

    This view answers 200 twice in a race, and that is true: the album is released, and only once::

        if album.is_released:
            return error(409)
        if not lock(album).is_released:
            release(album)

    A view that executes ``UPDATE ... WHERE NOT is_released``, and ignores that no row matches, has noticed nothing.
    """
    if baseline.logs_in_too_often(race):
        return False
    for actor in (0, 1):
        as_second = baseline.serial[1 - actor]
        tables_of_refusal = {table for each in writes_of(as_second, actor) for table in each.effects.written_tables}
        tables_of_work = baseline.alone[actor].data_tables - tables_of_refusal
        usual = [each for each in writes_of(baseline.alone[actor], 0) if each.effects.written_tables & tables_of_work]
        made = [each for each in writes_of(race, actor) if each.effects.written_tables & tables_of_work]
        has_skipped_statement = len(made) < len(usual)
        if has_skipped_statement and not any(each.has_changed_rows for each in made):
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
    """Return the harm of a write skew that the responses do not show, if the race has one.

    Each of a team's last two admins leaves. A serial run removes only the first, but the view redirects to the same
    page either way, with the refusal in a flash message. The race removes both.
    """
    if baseline.refuses_second or not baseline.is_for_siblings:
        return None
    of_a, of_b = (without_times(run.changes) for run in baseline.alone)
    serial_has_only_first = [without_times(run.changes) for run in baseline.serial] == [of_a, of_b]
    race_has_both = without_times(race.changes) == of_a + of_b
    return _gained_twice(race, baseline) if serial_has_only_first and race_has_both else None


def _claimed_twice(race: RequestRun, baseline: SerialBaseline) -> Harm | None:
    """Return the harm of a double *claim*: both requests have made the write that should have stopped the second.

    Both set ``ticket.is_used``, say, so that only their responses show the race. Two DELETE requests that get 204
    instead of 204 and 404 are excused. If the second would have got a 409 or a 410, the application cares who wins.
    """
    changes = race.changes
    updates = Counter(change for change in changes if change.verb is ChangeType.UPDATE)
    # Moving a time, as a cooldown does, is not among the changes.
    tables = tables_of(without_times(updates) or updates or changes) or race.data_tables
    refusal = baseline.second_response
    if not tables or refusal is None:
        return None
    is_repeated_delete = baseline.recording.intent is Intent.DELETE and refusal.reason is not Reason.TOO_LATE
    rule = Rule.REPEATED_DELETE if is_repeated_delete else Rule.NO_EVIDENCE
    return Harm(Symptom.ACCEPTED_TWICE, first_written(race, tables), rule=rule)


def _compare_rows(race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> Sequence[Harm]:
    """Return the most specific symptom in the rows, if they are wrong.

    A wrong number and a surplus row are both returned, since it takes their evidence to choose between them.
    """
    changes = race.changes
    expected = _expected_changes(race, baseline)
    if changes == expected:
        return []
    extra = changes - expected
    missing = expected - changes

    def harm(symptom: Symptom, about: Changes) -> Harm:
        return Harm(symptom, first_written(race, tables_of(without_times(about) or about)), extra, missing)

    # The loser inserts an order, and is then refused because the stock is gone.
    if any(_has_failed(race, baseline, actor) for actor in (0, 1)):
        only_adds_rows = not missing and all(change.verb is ChangeType.INSERT for change in extra)
        return [harm(Symptom.LEFTOVERS if only_adds_rows else Symptom.HALF_DONE, extra + missing)]

    if lost := _lost_update(changes, baseline, scenario, without_times(missing)):
        return [harm(Symptom.LOST_UPDATE, Counter([lost]))]

    # A bonus of 5 is due once, but the balance has risen by 10, or there are two rows for it.
    alone = [run.changes for run in baseline.alone]
    numbers = Counter(change for change in extra if change.is_quantity and not any(change in each for each in alone))
    found = [harm(Symptom.APPLIED_TWICE, numbers)] if numbers else []
    if surplus := inserted_tables(changes) - inserted_tables(expected):
        found.append(Harm(Symptom.DUPLICATE_ROWS, first_written(race, surplus), extra, missing))
        return [replace(each, former_subject=harm(each.symptom, extra).subject) for each in found]
    if found:
        return found

    # A double click on a toggle switches it on, instead of on and off again.
    if scenario is Scenario.DOUBLE_SUBMIT and changes == alone[0]:
        return [harm(Symptom.LOST_UPDATE, extra + missing).as_note(Rule.SECOND_CLICK)]

    # A lost time, such as `closed_at`, comes last, since any other symptom says more.
    if lost := _lost_update(changes, baseline, scenario, missing):
        return [harm(Symptom.LOST_UPDATE, Counter([lost]))]
    return [harm(Symptom.NOT_SERIALIZABLE, extra + missing)]


def _has_failed(race: RequestRun, baseline: SerialBaseline, actor: int) -> bool:
    """Return whether a request of a race has stopped before its work was done."""
    return baseline.refused(race)[actor] and not is_only_redirected_elsewhere(race, actor, baseline.alone[actor])


def _lost_update(changes: Changes, baseline: SerialBaseline, scenario: Scenario, missing: Changes) -> Change | None:
    """Return the first missing update whose cell ends as if only one of the two requests had run.

    For example, each request adds 1 to a counter of 0, and the race leaves 1.
    """

    def value_in(some: Changes, wanted: Change) -> str:
        return next((change.after for change in some if change.cell == wanted.cell), wanted.before)

    for change in sorted(missing):
        # If a user asks for the same text or flag twice, it does not matter which request wins.
        is_of_different_requests = change.verb is ChangeType.UPDATE and scenario is not Scenario.DOUBLE_SUBMIT
        can_be_lost = change.is_quantity or is_of_different_requests
        is_overwritten = any(value_in(changes, change) == value_in(run.changes, change) for run in baseline.alone)
        if can_be_lost and is_overwritten:
            return change
    return None


def _attempts(race: RequestRun, baseline: SerialBaseline) -> list[Attempt]:
    """Return the effects of each request, and whether the request was accepted."""
    return [Attempt(*each) for each in zip(race.effect_calls, baseline.accepted(race), strict=True)]


def _surplus_effect(race: RequestRun, baseline: SerialBaseline) -> Harm | None:
    """Return the harm of a race that has an effect too many, compared with either serial order.

    Of several, the one is named that most likely makes an error: a known effect first, and then a call before a mail.
    """
    by_order = [surplus_effects(race, _attempts(race, baseline), serial) for serial in baseline.serial]
    if not all(by_order):
        return None
    effect = min(by_order[0], key=lambda each: (each.is_guess, each.kind is EffectKind.MAIL))
    symptom = Symptom.MAIL_TWICE if effect.kind is EffectKind.MAIL else Symptom.EFFECT_TWICE
    return Harm(symptom, effect.call.name, effect=effect)


def _lost_effect(race: RequestRun, baseline: SerialBaseline) -> Harm | None:
    """Return the harm of a race that lacks some effect of each serial order. It names the effect of A before B.

    Each request may have left the effect to the other one, like a mail that is due when the last item is done.
    """
    has_correct_rows = any(race.changes == run.changes for run in baseline.serial)
    if not (baseline.accepts_both(race) and has_correct_rows):  # then the effect only follows from another symptom
        return None
    by_order = [lost_effects(race, _attempts(race, baseline), serial) for serial in baseline.serial]
    if not all(by_order):
        return None
    effect = by_order[0][0]
    return Harm(Symptom.EFFECT_LOST, effect.call.name, effect=effect)


def _server_error(race: RequestRun, baseline: SerialBaseline) -> Harm | None:
    """Return the harm of a race in which more requests fail than in any serial run.

    The subject is a lock of the deadlock, the table of the last statement that failed, or else a changed table.
    """

    def errors(run: RequestRun) -> int:
        return sum(result.has_failed for result in run.results)

    if errors(race) <= max(map(errors, baseline.serial)):
        return None
    failed = [statement for statement in race.statements if statement.response.error]
    tables = {region.name for statement in failed[-1:] for region in statement.effects.regions}
    changes = race.changes
    former_subject = first_written(race, tables or tables_of(changes))
    failure = failure_of(race)
    if failure is None:  # the application has chosen to answer with a server error
        return Harm(Symptom.SERVER_ERROR, former_subject)
    subject = first_written(race, tables or tables_of(without_times(changes) or changes))
    locks = [locked_by(order.wanted) for order in failure.lock_orders]  # which side fails depends on the schedule
    expected = _expected_changes(race, baseline)
    return Harm(
        Symptom.SERVER_ERROR,
        min(locks, default=subject),
        changes - expected,
        expected - changes,
        is_exception=True,
        former_subject=former_subject,
    )
