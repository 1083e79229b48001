"""Chooses the rule that makes an error or a note of a symptom."""

from collections.abc import Collection, Sequence
from dataclasses import replace

from fencepost.findings.kinds import Symptom
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.rules import Rule
from fencepost.web.data.units import Intent, Outcome, Reason
from fencepost.web.execution.changes import Changes, ChangeType, inserted_tables, without_times
from fencepost.web.execution.names import has_password, is_statistic, is_time_of_last_use, without_positions
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.triage.baseline import Baseline
from fencepost.web.triage.harm import Harm, Judgment, tables_of
from fencepost.web.triage.minor import is_visit, looks_up

_IN_ROWS = (Symptom.LOST_UPDATE, Symptom.APPLIED_TWICE, Symptom.HALF_DONE, Symptom.NOT_SERIALIZABLE)


def ranked(judgment: Judgment, alone: Sequence[RequestRun], intent: Intent) -> Judgment:
    """Return a judgment with its rule. ``alone`` has a run of each request by itself."""
    if isinstance(judgment, Rule):
        return judgment
    return replace(judgment, rule=_rule_for(judgment, alone, intent))


def _rule_for(harm: Harm, alone: Sequence[RequestRun], intent: Intent) -> Rule:
    if harm.symptom is Symptom.DUPLICATE_ROWS:  # its rule depends on the statements, and is chosen along with it
        return Rule.LOOKUP if intent is Intent.READ and harm.is_error else harm.rule
    if harm.rule is Rule.EXCEPTION:
        return harm.rule
    if not harm.symptom.is_harmful:
        return Rule.NO_LASTING_HARM
    # Any client may repeat a GET, and what else it leaves is mostly a cache.
    if intent is Intent.READ and harm.symptom in (Symptom.EFFECT_TWICE, Symptom.NOT_SERIALIZABLE):
        return Rule.LOOKUP
    if harm.symptom not in _IN_ROWS:
        return Rule.HARM
    differences = harm.extra + harm.missing
    if not without_times(differences):
        loses_flag = harm.symptom is Symptom.LOST_UPDATE and not all(map(is_time_of_last_use, differences))
        return Rule.HARM if loses_flag else Rule.TIME
    if are_statistics(without_times(differences), alone):
        return Rule.STATISTIC
    if harm.symptom is Symptom.NOT_SERIALIZABLE and without_positions(harm.extra) == without_positions(harm.missing):
        return Rule.POSITION
    return Rule.HARM


def are_statistics(changes: Changes, alone: Sequence[RequestRun]) -> bool:
    counters = {change.cell for run in alone for change in run.changes if is_statistic(change)}
    return all(change.cell in counters for change in changes)


def rule_for_duplicate(table: str, surplus: Collection[str], baseline: Baseline) -> Rule:
    """Rank the rows of a table that two requests both insert, where the second of a serial run does not.

    ``surplus`` has all such tables. Something has stopped the second request. If that is only its session, as with a
    cart that is remembered there, the surplus row is an orphan, and so are the rows that refer to it.
    """
    alone = baseline.alone[0]
    parents = {key.parent for key in alone.testbed.seed.catalog.tables[table].foreign_keys} - {table}
    if is_visit(table, alone, baseline.serial[0]):
        return Rule.VISIT
    uses_something_up = any(change.verb is not ChangeType.INSERT for change in without_times(alone.changes))
    is_once_only = inserted_tables(baseline.serial[0].changes)[table] <= inserted_tables(alone.changes)[table]
    is_looked_up = parents.isdisjoint(surplus) and any(looks_up(run, table) for run in baseline.alone)
    return Rule.CHECKED_DUPLICATE if is_looked_up or (uses_something_up and is_once_only) else Rule.NO_LASTING_HARM


def rule_for_claim(race: RequestRun, recording: RecordedUnit, refusal: Outcome) -> Rule:
    """Rank two requests that are both accepted, and that leave the rows of a serial run, which refuses one.

    If they set a flag, that may admit two people with one ticket. It may also just confirm one address twice, but no
    behavior tells the two apart. It is nearly always the latter in the row of a user, and if neither answer holds
    anything but the way to another page. If the refusal is a redirect too, that way is the verdict.
    """
    changes = race.changes
    if not recording.kind.has_caller:
        return Rule.UNANSWERED
    if refusal.reason is Reason.TOO_LATE:
        return Rule.HARM
    if recording.intent is Intent.DELETE:
        return Rule.REPEATED_DELETE
    if refusal.reason is Reason.UNCHANGED:
        return Rule.NOT_MODIFIED
    if any(change.verb is ChangeType.DELETE for change in changes):
        return Rule.REPETITION
    if all(has_password(race.testbed.seed.catalog.tables[table]) for table in race.data_tables or tables_of(changes)):
        return Rule.ACCOUNT
    values = without_times(changes)  # if there are no others, a time is the flag
    sets_flag = not values or any(change.verb is ChangeType.UPDATE and not change.is_random for change in values)
    if not sets_flag:
        return Rule.REPETITION
    is_redirected = all(result.response and result.response.is_redirect for result in race.results)
    return Rule.REDIRECT if is_redirected and not refusal.is_redirect else Rule.HARM
