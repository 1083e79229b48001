"""Looks for the consequence of a race or a crash in its rows, effects and responses. Without one, it is a note.

``values.py`` defines the terms. The consequences that take a later request are in ``scenarios/followers.py``.
"""

from collections import Counter
from collections.abc import Iterator, Sequence

from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Scenario
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.rules import Evidence
from fencepost.web.data.units import Intent, Reason, words_in
from fencepost.web.execution.changes import (
    NULL,
    TIME,
    Change,
    Changes,
    ChangeType,
    inserted_tables,
    without_times,
)
from fencepost.web.execution.names import has_password
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.triage import values
from fencepost.web.triage.baseline import SerialBaseline, words_of, write_differently
from fencepost.web.triage.failures import FailureCause, failure_of
from fencepost.web.triage.harm import Harm, Proof, writes_of


def proof_of_race(harm: Harm, race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> Proof | None:
    """Return the consequence of one symptom of a race, if it has any."""
    if harm.effect is not None:
        return _repeated_effect(harm, baseline.recording) if _is_unasked_for(harm, race, baseline, scenario) else None
    if harm.symptom is Symptom.SERVER_ERROR:
        return Proof(Evidence.FAILED_REQUEST) if _fails_valid_request(race, baseline) else None
    proofs = [Proof(Evidence.DOUBLE_GAIN, row) for row in _gained_rows(harm, race, baseline)]
    if harm.symptom is Symptom.ACCEPTED_TWICE and _both_are_granted(race, baseline, scenario):
        proofs.append(Proof(Evidence.DOUBLE_GAIN))
    proofs += [Proof(Evidence.WRONG_VALUE, change) for change in _wrong_values(harm, race, baseline)]
    return _nearest_to_subject(proofs, harm)


def proof_of_crash(
    harm: Harm, recording: RecordedUnit, retried: RequestRun, correct: Sequence[RequestRun]
) -> Proof | None:
    """Return the consequence of one symptom of a crash. ``correct`` has the request once, and perhaps twice."""
    if recording.intent is Intent.READ:  # it has only failed to fill a cache, or to count a visit
        return None
    if harm.effect is not None:
        # Nothing can send a mail exactly once, so that is no bug unless the mail tells of what has not happened.
        return None if harm.symptom is Symptom.MAIL_TWICE else _repeated_effect(harm, recording)
    once = correct[0]
    changes = retried.changes
    proofs = [
        Proof(Evidence.LOST_DATA, change)
        for change in sorted(harm.missing)
        if change.cell not in {each.cell for each in harm.extra} and _is_information(change, recording, retried, once)
    ]
    proofs += [
        Proof(Evidence.WRONG_VALUE, change)
        for change in sorted(harm.extra)
        if values.is_amount(change, recording.clock.time) and not values.is_bookkeeping(change, [once], changes, once)
    ]
    proofs += [
        Proof(Evidence.DOUBLE_GAIN, row)
        for row in _surplus_rows(harm, changes, correct)
        if not values.is_record(row, [once]) and (values.amounts_of(row) or recording.delivery.retry.is_automatic)
    ]
    return _nearest_to_subject(proofs, harm)


def _nearest_to_subject(proofs: Sequence[Proof], harm: Harm) -> Proof | None:
    return min(proofs, key=lambda proof: proof.change is not None and proof.change.table != harm.subject, default=None)


def _repeated_effect(harm: Harm, recording: RecordedUnit) -> Proof | None:
    """Return the proof of an effect that happens too often. Any client may repeat a GET in any case."""
    if harm.symptom is Symptom.EFFECT_LOST or recording.intent is Intent.READ:
        return None
    return Proof(Evidence.REPEATED_EFFECT)


def _is_unasked_for(harm: Harm, race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> bool:
    """Return whether a surplus effect is more than a second mail to someone who has sent a form twice.

    A unit without any input is no form: it sends what was stored for others.
    """

    def count(run: RequestRun) -> int:
        return sum(result.effect_names.count(harm.subject) for result in run.results)

    if harm.symptom is not Symptom.MAIL_TWICE:
        return True
    if not baseline.recording.typed_words:
        return True
    return scenario is not Scenario.DOUBLE_SUBMIT and count(race) > max(map(count, baseline.serial))


def _fails_valid_request(race: RequestRun, baseline: SerialBaseline) -> bool:
    failure = failure_of(race)
    if failure is None:  # the application has chosen that answer
        return False
    if failure.cause is FailureCause.STALE_ROW and not writes_of(baseline.serial[0], actor=1):
        return False  # the row has gone, which a serial run only says more politely
    return failure.cause is FailureCause.DEADLOCK or all(all(baseline.accepted(run)) for run in baseline.serial)


def _surplus_rows(harm: Harm, changes: Changes, correct: Sequence[RequestRun]) -> list[Change]:
    """Return the wrong new rows of the tables that get more than in any correct run, without details."""
    allowed: Counter[str] = Counter()
    for run in correct:
        allowed |= inserted_tables(run.changes)
    surplus = inserted_tables(changes) - allowed
    rows = [row for row in harm.extra if row.verb is ChangeType.INSERT and row.table in surplus]
    return sorted(row for row in rows if not values.is_detail(row))


def _gained_rows(harm: Harm, race: RequestRun, baseline: SerialBaseline) -> Iterator[Change]:
    """Yield the surplus rows that a check was meant to prevent: one of their key, or of something that is used up."""
    alone = baseline.alone
    serial = baseline.serial[0]
    are_accepted = all(baseline.accepted(race))
    if baseline.recording.intent is Intent.READ and not baseline.refuses_second:  # it only fills a cache
        return
    uses_up = any(each.verb is not ChangeType.INSERT for run in alone for each in without_times(run.changes))
    for row in _surplus_rows(harm, race.changes, [*alone, *baseline.serial]):
        is_paid_for = uses_up or values.changes_parent(row, alone)
        if not are_accepted:
            is_gain = bool(values.amounts_of(row)) and not values.is_record(row, alone)
        elif values.is_checked_for(row, alone, serial):
            is_gain = not values.is_visit(row, serial)
        else:
            is_gain = (baseline.refuses_second or is_paid_for) and not values.is_record(row, alone)
        if is_gain:
            yield row


def gains_beyond_rows(race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> bool:
    """Return whether two accepted requests share what is there for one, or get two secrets or two logins."""
    if scenario is not Scenario.DOUBLE_SUBMIT and write_differently(baseline.alone):
        return True
    if scenario is Scenario.DOUBLE_SUBMIT and race.testbed.contended:
        return True  # there was enough for only one
    bodies = {words_of(result) for result in race.results if result.response and result.response.is_json}
    has_two_secrets = len(bodies) > 1 and any(change.verb is not ChangeType.INSERT for change in race.changes)
    return has_two_secrets or race.logins > baseline.serial[0].logins


def _both_are_granted(race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> bool:
    """Return whether two accepted requests have gained something other than a row. A mere deletion is no gain."""
    verbs = [{change.verb for change in run.changes} for run in baseline.alone]
    only_deletes = any(ChangeType.DELETE in each and ChangeType.UPDATE not in each for each in verbs)
    if baseline.is_for_siblings:
        return True
    if only_deletes and scenario is not Scenario.DOUBLE_SUBMIT and race.logins <= baseline.serial[0].logins:
        return _admits_twice(race, baseline)
    return (bool(race.changes) and gains_beyond_rows(race, baseline, scenario)) or _admits_twice(race, baseline)


def _admits_twice(race: RequestRun, baseline: SerialBaseline) -> bool:
    """Return whether two callers get a yes for a flag that allows only one, as when a ticket admits two people.

    Confirming an address twice has the same statements. It is nearly always that if the flag is in the row of a user,
    or if only a success is redirected, since the answer then holds nothing but the way to the next page.
    """
    refusal = baseline.serial[0].results[1].response
    if not baseline.recording.kind.has_caller or refusal is None or refusal.reason is Reason.UNCHANGED:
        return False
    if refusal.reason is Reason.TOO_LATE:
        return True
    changes = without_times(race.changes)  # if there are no others, a time is the flag
    flags = [each for each in changes if _is_decision(each, baseline)]
    undoes = any(each.verb is ChangeType.DELETE or each.before == TIME for each in changes)
    is_account = all(has_password(race.testbed.seed.catalog.tables[table]) for table in race.data_tables)
    is_redirected = all(each.response and each.response.is_redirect for each in race.results)
    return bool(flags or not changes) and not (undoes or is_account or (is_redirected and not refusal.is_redirect))


def _wrong_values(harm: Harm, race: RequestRun, baseline: SerialBaseline) -> Iterator[Change]:
    """Yield the computed values that are wrong, and the decisions that a stale write has undone."""
    alone = baseline.alone
    changes = race.changes
    expected = baseline.nearest(changes)
    written = {change.cell for change in changes}
    deleted = {(change.table, change.row) for change in changes + harm.missing if change.verb is ChangeType.DELETE}
    are_accepted = all(baseline.accepted(race))
    for change in sorted(harm.extra + harm.missing):
        if change.verb is ChangeType.INSERT:
            is_secondary = values.is_record(change, alone) or (values.is_detail(change) and not change.numbers)
            is_computed = values.has_computed_number(change, alone) or _marks_second(change, race, baseline)
            is_wrong = are_accepted and is_computed and not is_secondary
        elif (change.table, change.row) in deleted or values.is_bookkeeping(change, alone, changes, expected):
            is_wrong = False
        else:
            is_wrong = (
                (are_accepted and change.cell not in written and _is_decision(change, baseline))
                or values.is_computed(change, alone, [race, *baseline.serial])
                or (change.is_quantity and values.is_computed(change, alone, baseline.repeats.values()))
            )
        if is_wrong:
            yield change


def _marks_second(row: Change, race: RequestRun, baseline: SerialBaseline) -> bool:
    """Return whether a missing row has a state that the second request gets in either order, but neither in the race.

    That is how a limit shows that refuses nobody: the order beyond an allowance is "billed" instead of "free".
    """

    def has_mark(run: RequestRun) -> bool:
        return any(values.has_computed_state(each, baseline.alone) for each in run.changes if each.table == row.table)

    return values.has_computed_state(row, baseline.alone) and all(map(has_mark, baseline.serial)) and not has_mark(race)


def _is_decision(change: Change, baseline: SerialBaseline) -> bool:
    """Return whether a request by itself sets a state, such as "paid", that its user has not typed.

    A deadline is such a state. The present time or a reference is one only if the request is refused once it is set.
    """
    if change.verb is not ChangeType.UPDATE or change.is_random:
        return False
    for actor, (part, run) in enumerate(zip(baseline.parts, baseline.alone, strict=True)):
        is_typed = values.is_typed(change.column, change.after, part.replayer.recording.typed_words)
        is_state = values.is_state(change) or run.testbed.sets_deadline(change)
        if change in run.changes and not is_typed and (is_state or baseline.refuses_repeat(actor)):
            return True
    return False


def _is_information(missing: Change, recording: RecordedUnit, retried: RequestRun, once: RequestRun) -> bool:
    """Return whether a write that a crash has lost has an amount, or the only copy of a typed or overwritten value."""
    changes = retried.changes
    if missing.verb is ChangeType.DELETE or values.is_record(missing, [once]):
        return False
    if values.is_bookkeeping(missing, [once], changes, once):
        return False
    if values.is_amount(missing, recording.clock.time) or values.amounts_of(missing):
        return True
    overwritten = {change.before for change in changes if change.verb is ChangeType.UPDATE} - {NULL, TIME, "t", "f"}
    cells = missing.content if missing.verb is ChangeType.INSERT else {missing.column: missing.after}
    return any(
        text in overwritten or values.is_typed(column, text, recording.typed_words)
        for column, text in cells.items()
        if words_in(text) and not values.is_held(text, changes)
    )
