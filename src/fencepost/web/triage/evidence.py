"""Looks for the consequence of a race or a crash in its rows, effects and responses.

Each function is a heuristic, and decides only between an error and a note. The package and ``values.py`` define the
terms. ``tests/web/projects/django_consequences`` has a view for either side of most conditions. The consequences that
take a later request are in ``scenarios/followers.py``.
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
    """Return the consequence of one symptom of a race, or None if the symptom is only a note."""
    if harm.effect is not None:
        if _is_requested_mail(harm, race, baseline, scenario):
            return None
        return _repeated_effect(harm, baseline.recording)
    if harm.symptom is Symptom.SERVER_ERROR:
        return Proof(Evidence.FAILED_REQUEST) if _fails_valid_request(race, baseline) else None
    proofs = [Proof(Evidence.DOUBLE_GAIN, row) for row in _gained_rows(harm, race, baseline)]
    if harm.symptom is Symptom.ACCEPTED_TWICE and _second_success_matters(race, baseline, scenario):
        proofs.append(Proof(Evidence.DOUBLE_GAIN))
    proofs += [Proof(Evidence.WRONG_VALUE, change) for change in _wrong_values(harm, race, baseline)]
    return _nearest_to_subject(proofs, harm)


def proof_of_crash(
    harm: Harm, recording: RecordedUnit, retried: RequestRun, correct: Sequence[RequestRun]
) -> Proof | None:
    """Return the consequence of one symptom of a crash, or None if the symptom is only a note.

    ``retried`` is the crash with its retry. ``correct`` has the run that makes the request once, and then the run that
    makes it twice, if that is a correct outcome, too.
    """
    if recording.intent is Intent.READ:  # a GET has only failed to fill a cache, or to count a visit
        return None
    if harm.symptom is Symptom.MAIL_TWICE:  # no code can send a mail exactly once across a crash
        return None
    if harm.effect is not None:
        return _repeated_effect(harm, recording)

    once = correct[0]
    changes = retried.changes
    proofs = []

    # An order is marked as paid before the crash, so the retry is refused, and the payment is never stored.
    cells_with_other_value = {change.cell for change in harm.extra}
    for change in sorted(harm.missing):
        is_unwritten = change.cell not in cells_with_other_value
        if is_unwritten and _is_information(change, recording, retried, once):
            proofs.append(Proof(Evidence.LOST_DATA, change))

    # A balance is lowered before the crash, and again by the retry.
    for change in sorted(harm.extra):
        is_amount = values.is_amount(change, recording.clock.time)
        if is_amount and not values.is_bookkeeping(change, [once], changes, once):
            proofs.append(Proof(Evidence.WRONG_VALUE, change))

    # A payout is inserted before the crash, and again by the retry. A second row without an amount counts only if a
    # queue has made the retry, since nobody has then asked twice.
    for row in _surplus_rows(harm, changes, correct):
        matters = bool(values.amounts_of(row)) or recording.delivery.retry.is_automatic
        if matters and not values.is_record(row, [once]):
            proofs.append(Proof(Evidence.DOUBLE_GAIN, row))
    return _nearest_to_subject(proofs, harm)


def _nearest_to_subject(proofs: Sequence[Proof], harm: Harm) -> Proof | None:
    """Return the first proof that fits the table which the finding names, or else the first one."""

    def is_in_other_table(proof: Proof) -> bool:
        return proof.change is not None and proof.change.table != harm.subject

    return min(proofs, key=is_in_other_table, default=None)


def _repeated_effect(harm: Harm, recording: RecordedUnit) -> Proof | None:
    """Return the proof of an effect that happens too often, such as a second charge."""
    if harm.symptom is Symptom.EFFECT_LOST:
        return None
    if recording.intent is Intent.READ:  # any client may repeat a GET, and its effects with it
        return None
    return Proof(Evidence.REPEATED_EFFECT)


def _is_requested_mail(harm: Harm, race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> bool:
    """Return whether a surplus effect is a mail that a user has asked for, which is only a note.

    Whoever sends a contact form twice expects two mails. A button that sends a stored newsletter is different: it has
    no typed input, and the mails go to other people.
    """

    def mails_in(run: RequestRun) -> int:
        return sum(result.effect_names.count(harm.subject) for result in run.results)

    is_form = bool(baseline.recording.typed_words)
    if harm.symptom is not Symptom.MAIL_TWICE or not is_form:
        return False
    if scenario is Scenario.DOUBLE_SUBMIT:
        return True
    # Two different requests may send the usual number of mails, but with another content.
    return mails_in(race) <= max(map(mails_in, baseline.serial))


def _fails_valid_request(race: RequestRun, baseline: SerialBaseline) -> bool:
    """Return whether a race ends in a deadlock, or in an exception for a request that would have succeeded.

    Two requests add the same tag, and one fails on a unique constraint. That matters if the view answers 200 for a tag
    that exists, even after a 201. If it answers 409, the race has only turned one refusal into another.
    """
    failure = failure_of(race)
    if failure is None:  # the application has chosen to answer with a server error
        return False
    if failure.cause is FailureCause.DEADLOCK:
        return True
    second_has_no_work = not writes_of(baseline.serial[0], actor=1)
    if failure.cause is FailureCause.STALE_ROW and second_has_no_work:
        return False  # two clicks on "remove": the row is gone, which a serial run only says more politely
    could_succeed = any(race.results[actor].has_failed and baseline.answers[actor].is_success for actor in (0, 1))
    return could_succeed and all(baseline.accepts_both(run) for run in baseline.serial)


def _surplus_rows(harm: Harm, changes: Changes, correct: Sequence[RequestRun]) -> list[Change]:
    """Return the extra new rows of each table that gets more rows than in any correct run.

    Details are left out: for a second order with three lines, the result is just the order.
    """
    allowed: Counter[str] = Counter()
    for run in correct:
        allowed |= inserted_tables(run.changes)
    surplus = inserted_tables(changes) - allowed
    rows = [row for row in harm.extra if row.verb is ChangeType.INSERT and row.table in surplus]
    return sorted(row for row in rows if not values.is_detail(row))


def _gained_rows(harm: Harm, race: RequestRun, baseline: SerialBaseline) -> list[Change]:
    """Return the surplus rows of a race that the application was meant to prevent."""
    only_fills_cache = baseline.recording.intent is Intent.READ and not baseline.refuses_second
    if only_fills_cache:
        return []
    surplus = _surplus_rows(harm, race.changes, [*baseline.alone, *baseline.serial])
    return [row for row in surplus if _is_gain(row, race, baseline)]


def _is_gain(row: Change, race: RequestRun, baseline: SerialBaseline) -> bool:
    """Return whether a surplus row gives somebody something, or breaks a rule that the application checks."""
    alone = baseline.alone
    serial = baseline.serial[0]
    are_accepted = baseline.accepts_both(race)
    if are_accepted and values.is_checked_for(row, alone, serial):
        # `if not Review.objects.filter(user=user).exists(): ...` says that there must be only one such row.
        return not values.is_visit(row, serial)

    if not are_accepted or not any(answer.is_success for answer in baseline.answers):
        # A loser has left a row behind. A credit of 500 cents matters, and an empty draft does not.
        return bool(values.amounts_of(row)) and not values.is_record(row, alone)

    # The check is on another row: an order goes from "open" to "shipped", and gets a parcel in return. A second parcel
    # matters, and a second line "shipped" in the order's history does not.
    uses_up = any(each.verb is not ChangeType.INSERT for run in alone for each in without_times(run.changes))
    is_limited = baseline.refuses_second or uses_up or values.changes_parent(row, alone)
    return is_limited and not values.is_record(row, alone)


def gains_beyond_rows(race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> bool:
    """Return whether two accepted requests, of which a serial run refuses one, have each got something of their own."""
    if scenario is Scenario.DOUBLE_SUBMIT:
        share_one_thing = bool(race.testbed.contended)  # the stock was set to 1, and both get the item
    else:
        share_one_thing = write_differently(baseline.alone)  # Ann and Bob each store their name in the same seat
    if share_one_thing:
        return True

    # A one-time code is used up, and each response has a token of its own.
    json_bodies = {words_of(result) for result in race.results if result.response and result.response.is_json}
    uses_up = any(change.verb is not ChangeType.INSERT for change in race.changes)
    has_two_secrets = uses_up and len(json_bodies) > 1
    return has_two_secrets or baseline.logs_in_too_often(race)


def _second_success_matters(race: RequestRun, baseline: SerialBaseline, scenario: Scenario) -> bool:
    """Return whether it is an error, and not just a note, that a race accepts a request which a serial run refuses.

    Surplus rows are judged elsewhere. Here, the second success must break a rule across rows, or gain a seat, a token
    or a login, or its answer must be of value by itself.
    """

    def deletes_without_update(run: RequestRun) -> bool:
        verbs = {change.verb for change in run.changes}
        return ChangeType.DELETE in verbs and ChangeType.UPDATE not in verbs

    if baseline.is_for_siblings:  # they write two rows of one table: each of the last two admins has left the team
        return True

    # Ann and Bob both delete a post, and each leaves an entry with their name. Their rows differ, but neither gains.
    # A double submit needs no such exception, since its two requests write the same rows.
    is_mere_deletion = (
        scenario is not Scenario.DOUBLE_SUBMIT
        and all(map(deletes_without_update, baseline.alone))
        and not baseline.logs_in_too_often(race)  # a login may delete its one-time code
    )
    if any(_deletes_renamed_row(race, baseline, deleter) for deleter in (0, 1)):
        return False
    may_gain = bool(race.changes) and not is_mere_deletion
    if may_gain and gains_beyond_rows(race, baseline, scenario):
        return True
    return _admits_twice(race, baseline)


def _deletes_renamed_row(race: RequestRun, baseline: SerialBaseline, deleter: int) -> bool:
    """Return whether one request has deleted a row, and the other one has lost no more than a new name for it.

    After a rename of the song "round", ``DELETE /songs/round`` gets a 404 only because the song has another address.
    If a race accepts both, the song is gone, as its user wanted. A sheet that cannot be deleted once it is signed is
    different, whoever has typed its status. So is a rename that also sets a state or an amount.
    """
    recording = baseline.parts[deleter].replayer.recording
    address = words_in(recording.url_path) | recording.typed_words
    deletions = baseline.alone[deleter].changes & race.changes
    gone = {(each.table, each.row) for each in deletions if each.verb is ChangeType.DELETE}
    editor = 1 - deleter
    edits = baseline.alone[editor].changes

    def is_rename(change: Change) -> bool:
        old_name = words_in(change.before)
        return (change.table, change.row) in gone and bool(old_name) and old_name <= address

    def is_of_value(change: Change) -> bool:
        if change.verb is ChangeType.INSERT:
            return bool(values.amounts_of(change)) and not values.is_record(change, baseline.alone)
        return _is_own_choice(change, baseline, editor) and _is_state_or_deadline(change, race)

    return any(map(is_rename, edits)) and not any(map(is_of_value, edits))


def _admits_twice(race: RequestRun, baseline: SerialBaseline) -> bool:
    """Return whether the answer "yes" is itself of value, and two callers have got it where a flag allows only one.

    These two views execute the same statements, and a race leaves correct rows in both::

        if ticket.is_used:                  if user.is_confirmed:
            return error(400)                   return error(400)
        ticket.update(is_used=True)         user.update(is_confirmed=True)
        return "come in"                    return redirect("/welcome")

    The left one lets two people in on one ticket. The right one is harmless. The conditions below tell them apart.
    """
    refusal = baseline.second_response
    if not baseline.recording.kind.has_caller or refusal is None:  # nobody acts on the answer of a task
        return False
    if refusal.reason is Reason.UNCHANGED:  # 304: the second caller has what they wanted
        return False
    if refusal.reason is Reason.TOO_LATE:  # 409 or 410: the application says that only one caller may win
        return True

    changes = without_times(race.changes)
    decisions = [change for change in changes if _is_decision(change, baseline)]
    sets_only_times = not changes  # then a column such as `used_at` is the flag
    if not (decisions or sets_only_times):
        return False

    # "Unsubscribe" deletes a row, and "reopen" clears `closed_at`. To undo something twice admits nobody.
    undoes = any(change.verb is ChangeType.DELETE or change.before == TIME for change in changes)
    # A flag in the table of users is like `is_confirmed`, and not like `is_used`.
    changes_only_accounts = all(has_password(race.testbed.seed.catalog.tables[table]) for table in race.data_tables)
    # A redirect only leads to the next page. But if the refusal is a redirect, too, the target is the answer.
    both_are_redirected = all(each.response and each.response.is_redirect for each in race.results)
    answer_is_empty = both_are_redirected and not refusal.is_redirect
    return not (undoes or changes_only_accounts or answer_is_empty)


def _wrong_values(harm: Harm, race: RequestRun, baseline: SerialBaseline) -> Iterator[Change]:
    """Yield the extra and missing changes that show a wrong computed value, or a decision that was undone."""
    changes = race.changes
    expected = baseline.nearest(changes)
    written_cells = {change.cell for change in changes}
    deleted_rows = {(each.table, each.row) for each in changes + harm.missing if each.verb is ChangeType.DELETE}
    are_accepted = baseline.accepts_both(race)

    def is_wrong(change: Change) -> bool:
        if change.verb is ChangeType.INSERT:
            return are_accepted and _is_computed_row(change, race, baseline)
        if (change.table, change.row) in deleted_rows:  # a value does not matter if its row is gone, or should be
            return False
        if values.is_bookkeeping(change, baseline.alone, changes, expected):
            return False
        # One request sets an order to "paid", and the other one saves its stale copy, which still says "open".
        is_undone = are_accepted and change.cell not in written_cells
        if is_undone and _is_decision(change, baseline):
            return True
        return _is_computed_cell(change, race, baseline)

    return filter(is_wrong, sorted(harm.extra + harm.missing))


def _is_computed_cell(change: Change, race: RequestRun, baseline: SerialBaseline) -> bool:
    """Return whether the requests compute the value of a cell from its old value, as with a balance."""
    if values.is_computed(change, baseline.alone, [race, *baseline.serial]):
        return True
    # If one request adds 5 and the other one never changes the number, only the first one twice in a row shows a sum.
    return change.is_quantity and values.is_computed(change, baseline.alone, baseline.repeats.values())


def _is_computed_row(row: Change, race: RequestRun, baseline: SerialBaseline) -> bool:
    """Return whether a new row has a value that depends on earlier requests, as the number of an invoice does."""
    if values.is_record(row, baseline.alone):  # "changed from 1 to 2" is only as wrong as the cell that it is about
        return False
    if values.is_detail(row) and not row.numbers:  # likewise for the texts that belong to such an entry
        return False
    return values.has_computed_number(row, baseline.alone) or _marks_second(row, race, baseline)


def _marks_second(row: Change, race: RequestRun, baseline: SerialBaseline) -> bool:
    """Return whether a missing row has a state that the second request gets in either order, but neither in the race.

    That is how a limit shows that refuses nobody: the order beyond an allowance is "billed" instead of "free".
    """

    def has_mark(run: RequestRun) -> bool:
        return any(values.has_computed_state(each, baseline.alone) for each in run.changes if each.table == row.table)

    return values.has_computed_state(row, baseline.alone) and all(map(has_mark, baseline.serial)) and not has_mark(race)


def _is_decision(change: Change, baseline: SerialBaseline) -> bool:
    """Return whether an update is a *decision*: one of the requests alone sets a state that its user has not typed.

    ``status = "paid"`` is a decision, and so is ``due = now + 2 days``. ``title = form["title"]`` is none, since the
    last writer wins by design. ``approved_at = now`` or ``owner = user`` may only note who was last, so those count
    only if the same request is refused the second time.
    """
    for actor, run in enumerate(baseline.alone):
        if not _is_own_choice(change, baseline, actor):
            continue
        if _is_state_or_deadline(change, run) or baseline.refuses_repeat(actor):
            return True
    return False


def _is_own_choice(change: Change, baseline: SerialBaseline, actor: int) -> bool:
    """Return whether a request by itself makes this update, with a value that is neither typed nor random."""
    if change.verb is not ChangeType.UPDATE or change.is_random or change not in baseline.alone[actor].changes:
        return False
    return not values.is_typed(change.column, change.after, baseline.parts[actor].replayer.recording.typed_words)


def _is_state_or_deadline(change: Change, run: RequestRun) -> bool:
    return values.is_state(change) or run.testbed.sets_deadline(change)


def _is_information(missing: Change, recording: RecordedUnit, retried: RequestRun, once: RequestRun) -> bool:
    """Return whether a write that a crash has lost holds something that cannot be made up again.

    That is an amount, a comment that the user has typed, or the old address that was to be archived and is now
    overwritten. A constant such as "out now" is no information, and neither is a value that another row has got.
    """
    changes = retried.changes
    if missing.verb is ChangeType.DELETE or values.is_record(missing, [once]):
        return False
    if values.is_bookkeeping(missing, [once], changes, once):
        return False
    if values.is_amount(missing, recording.clock.time) or values.amounts_of(missing):
        return True

    trivial = {NULL, TIME, *values.BOOLEANS}
    overwritten = {change.before for change in changes if change.verb is ChangeType.UPDATE} - trivial
    cells = missing.content if missing.verb is ChangeType.INSERT else {missing.column: missing.after}
    for column, text in cells.items():
        is_only_copy = bool(words_in(text)) and not values.is_held(text, changes)
        is_irreplaceable = text in overwritten or values.is_typed(column, text, recording.typed_words)
        if is_only_copy and is_irreplaceable:
            return True
    return False
