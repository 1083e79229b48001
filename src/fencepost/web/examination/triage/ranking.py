"""Chooses the rule that makes an error or a note of a symptom."""

from collections.abc import Sequence
from dataclasses import replace
from http import HTTPMethod, HTTPStatus

from fencepost.findings.kinds import Symptom
from fencepost.web.examination.changes import Changes, ChangeType, without_times
from fencepost.web.examination.names import has_password, is_statistic, is_time_of_last_use, without_positions
from fencepost.web.examination.testbed import RequestRun
from fencepost.web.examination.triage.harm import Harm, Judgment, tables_of
from fencepost.web.rules import Rule

_CONFLICTS = (HTTPStatus.CONFLICT, HTTPStatus.GONE, HTTPStatus.PRECONDITION_FAILED, HTTPStatus.LOCKED)
"""The statuses by which an application says that a request has come too late."""
_IN_ROWS = (Symptom.LOST_UPDATE, Symptom.APPLIED_TWICE, Symptom.HALF_DONE, Symptom.NOT_SERIALIZABLE)


def ranked(judgment: Judgment, alone: Sequence[RequestRun], method: str) -> Judgment:
    """``alone`` has a run of each request by itself."""
    if isinstance(judgment, Rule):
        return judgment
    return replace(judgment, rule=_rule_for(judgment, alone, method))


def _rule_for(harm: Harm, alone: Sequence[RequestRun], method: str) -> Rule:
    if not harm.symptom.is_harmful:
        return Rule.NO_LASTING_HARM
    # Any client may repeat a GET, and what else it leaves is mostly a cache.
    if method == HTTPMethod.GET and harm.symptom in (Symptom.EFFECT_TWICE, Symptom.NOT_SERIALIZABLE):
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


def rule_for_claim(race: RequestRun, method: str, refusal_status: int) -> Rule:
    """Rank two requests that are both accepted, and that leave the rows of a serial run, which refuses one.

    If they set a flag, that may admit two people with one ticket. It may also just confirm one address twice, but no
    behavior tells the two apart. Only in the row of a user is it nearly always the latter.
    """
    changes = race.changes
    if refusal_status in _CONFLICTS:
        return Rule.HARM
    if method == HTTPMethod.DELETE:
        return Rule.REPEATED_DELETE
    if refusal_status == HTTPStatus.NOT_MODIFIED:
        return Rule.NOT_MODIFIED
    if any(change.verb is ChangeType.DELETE for change in changes):
        return Rule.REPETITION
    if all(has_password(race.testbed.seed.catalog.tables[table]) for table in race.data_tables or tables_of(changes)):
        return Rule.ACCOUNT
    values = without_times(changes)  # if there are no others, a time is the flag
    sets_flag = not values or any(change.verb is ChangeType.UPDATE and not change.is_random for change in values)
    return Rule.HARM if sets_flag else Rule.REPETITION
