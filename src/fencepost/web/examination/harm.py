"""Tells what harm a race or a crash has done, once it is known that no serial order explains its outcome.

Most such outcomes hurt nobody: two clicks on "save" both succeed, say, where the second would have been told that
nothing has changed. Only what the rules here recognize is reported.
"""

import re
from collections import Counter
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, field, replace
from http import HTTPStatus

from fencepost.kinds import Kind
from fencepost.model.effects import Attempt, Discrepancy
from fencepost.web.examination.changes import (
    Change,
    Changes,
    Verb,
    distance,
    inserted_tables,
    without_positions,
    without_values,
)
from fencepost.web.examination.stage import Run
from fencepost.web.replay.messages import Effect, EffectKind
from fencepost.web.results import Scenario, Symptom

THE_CACHE = "the cache"
"""The subject of a harm that involves no table."""

_LOGGED_OUT = ("401", "403")
_CONFLICTS = (HTTPStatus.CONFLICT, HTTPStatus.GONE, HTTPStatus.PRECONDITION_FAILED, HTTPStatus.LOCKED)
"""The statuses by which an application says that a request has come too late."""
_TIME_OR_ID = re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+|\b7\d{8}\b")
"""A time, or one of ``GENERATED_IDS``. Two responses that differ only in these hold no different secrets."""


@dataclass(frozen=True)
class Harm:
    symptom: Symptom
    subject: str
    """The table or the effect that is wrong."""
    extra: Changes = field(default_factory=Counter)
    """The changes that the nearest serial order does not make."""
    missing: Changes = field(default_factory=Counter)
    effect: Effect | None = None
    is_stuck: bool = False
    """Whether a crash has left a flag that is meant to be set only while the request runs."""
    is_repetition: bool = False
    """Whether the second of two accepted requests has only set the same values again, which seems not to matter."""

    @property
    def is_statistic(self) -> bool:
        """Whether the only thing wrong is a counter that its name marks as one that nothing depends on."""
        changes = [change for change in self.extra + self.missing if not change.is_timestamp]
        is_miscounted = self.symptom in (Symptom.LOST_UPDATE, Symptom.APPLIED_TWICE, Symptom.HALF_DONE)
        return is_miscounted and bool(changes) and all(change.is_statistic for change in changes)

    @property
    def is_tie(self) -> bool:
        """Whether the only thing wrong is that two new rows have the same position in a sorted list."""
        is_alike = without_positions(self.extra) == without_positions(self.missing)
        return self.symptom is Symptom.NOT_SERIALIZABLE and is_alike

    @property
    def is_only_in_responses(self) -> bool:
        return self.symptom is Symptom.ACCEPTED_TWICE and not self.extra

    @property
    def is_cosmetic(self) -> bool:
        return self.is_statistic or self.is_tie or self.is_repetition

    @property
    def matters(self) -> bool:
        return self.symptom.is_harmful and not self.is_cosmetic

    @property
    def cause(self) -> Hashable:
        return self.symptom, self.subject, self.is_cosmetic


@dataclass(frozen=True)
class Baseline:
    """Two requests, A and B, without a race."""

    alone: Sequence[Run]
    """A by itself, and B by itself."""
    serial: Sequence[Run]
    """A then B, and B then A."""

    def accepted(self, run: Run) -> list[bool]:
        """Return for A and for B whether it got the response that it gets by itself."""
        return [outline == alone.outlines[0] for outline, alone in zip(run.outlines, self.alone, strict=False)]

    @property
    def refuses_second(self) -> bool:
        return not any(all(self.accepted(run)) for run in self.serial)

    def nearest(self, changes: Changes) -> Run:
        return min(self.serial, key=lambda run: distance(run.changes, changes))


def harm_of_race(race: Run, baseline: Baseline, scenario: Scenario) -> Harm | None:
    changes = race.changes
    accepted = baseline.accepted(race)
    if all(accepted) and baseline.refuses_second and _both_gain(race, baseline, scenario):
        expected = baseline.nearest(changes).changes
        return Harm(Symptom.ACCEPTED_TWICE, _first_written(race, changes), changes - expected, expected - changes)

    allowed = [run.changes for run in baseline.serial]
    allowed += [baseline.alone[1 - actor].changes for actor in (0, 1) if not accepted[actor]]
    harms = [_harm_to_outside(race, baseline), _server_error(race, baseline)]
    if changes not in allowed:
        expected = min(allowed, key=lambda each: distance(each, changes))
        harms.append(_harm_to_rows(race, baseline, scenario, expected))
    harm = min(filter(None, harms), key=lambda harm: harm.symptom.rank, default=None)
    if harm is not None and harm.matters:
        return harm
    claim = _claimed_twice(race, baseline) if scenario is Scenario.DOUBLE_SUBMIT else None
    return claim if claim is not None and (claim.matters or harm is None) else harm


def _claimed_twice(race: Run, baseline: Baseline) -> Harm | None:
    """Return the harm if both requests set a flag that should have stopped the second, and only the responses differ.

    That admits two people with one ticket, but it also confirms one address twice. The status tells the two apart.
    """
    refusal = baseline.serial[0].results[1].response
    updates = Counter(change for change in race.changes if change.verb is Verb.UPDATE and not change.is_activity)
    if refusal is None or not 400 <= refusal.status < 500 or not updates:
        return None
    if not baseline.refuses_second or not all(baseline.accepted(race)):
        return None
    return Harm(Symptom.ACCEPTED_TWICE, _first_written(race, updates), is_repetition=refusal.status not in _CONFLICTS)


def depends_on_user(alone: Sequence[Run]) -> bool:
    """Return whether the rows show which of two users has made a request."""
    one, other = (run.changes for run in alone)
    return not all(change.is_timestamp for change in (one - other) + (other - one))


def _both_gain(race: Run, baseline: Baseline, scenario: Scenario) -> bool:
    """Return whether it matters that two requests were accepted, of which a serial run refuses one."""
    changes = race.changes
    if not changes:
        return False
    if scenario is Scenario.TWO_USERS and depends_on_user(baseline.alone):
        return True
    if scenario is Scenario.DOUBLE_SUBMIT and race.stage.contested:
        return True  # there was enough for only one
    if scenario is Scenario.PAIR:
        return False
    serial = baseline.serial[0]
    bodies = {_TIME_OR_ID.sub("", result.response.json_body) for result in race.results if result.response}
    has_two_secrets = len(bodies) > 1 and any(change.verb is not Verb.INSERT for change in changes)
    has_more_logins = sum(each.logins for each in race.results) > sum(each.logins for each in serial.results)
    return has_two_secrets or has_more_logins or bool(inserted_tables(changes) - inserted_tables(serial.changes))


def _harm_to_rows(race: Run, baseline: Baseline, scenario: Scenario, expected: Changes) -> Harm | None:
    changes = race.changes
    extra, missing = changes - expected, expected - changes

    def harm(symptom: Symptom, about: Changes) -> Harm:
        return Harm(symptom, _first_written(race, about), extra, missing)

    if all(change.is_timestamp for change in extra + missing):
        return None
    if not all(baseline.accepted(race)):
        only_adds_rows = not missing and all(change.verb is Verb.INSERT for change in extra)
        return harm(Symptom.LEFTOVERS if only_adds_rows else Symptom.HALF_DONE, extra + missing)
    if lost := _lost_update(changes, baseline, scenario, missing):
        return harm(Symptom.LOST_UPDATE, Counter([lost]))
    alone = [run.changes for run in baseline.alone]
    if inserted_tables(changes) - inserted_tables(expected):
        uses_something_up = any(change.verb is not Verb.INSERT and not change.is_timestamp for change in alone[0])
        is_once_only = uses_something_up and not inserted_tables(expected) - inserted_tables(alone[0])
        return harm(Symptom.ACCEPTED_TWICE if is_once_only else Symptom.DUPLICATE_ROWS, extra)
    if numbers := Counter(
        change for change in extra if change.is_numeric and not any(change in each for each in alone)
    ):
        return harm(Symptom.APPLIED_TWICE, numbers)
    if scenario is Scenario.DOUBLE_SUBMIT and changes == alone[0]:
        return None  # the second click has had no effect, which is usually what the user wants
    return harm(Symptom.NOT_SERIALIZABLE, extra + missing)


def _lost_update(changes: Changes, baseline: Baseline, scenario: Scenario, missing: Changes) -> Change | None:
    """Return a missing change of a cell that has the value which one of the requests leaves by itself."""

    def value_in(some: Changes, wanted: Change) -> str:
        return next((change.after for change in some if change.cell == wanted.cell), wanted.before)

    for change in sorted(missing):
        # If a user asks for the same text or flag twice, it does not matter which request wins.
        counts = change.is_numeric or (change.verb is Verb.UPDATE and scenario is not Scenario.DOUBLE_SUBMIT)
        is_overwritten = any(value_in(changes, change) == value_in(run.changes, change) for run in baseline.alone)
        if counts and is_overwritten and not change.is_timestamp:
            return change
    return None


def _harm_to_outside(race: Run, baseline: Baseline) -> Harm | None:
    took_effect = baseline.accepted(race)
    attempts = [Attempt(calls, accepted) for calls, accepted in zip(race.effect_calls, took_effect, strict=True)]
    by_order = [_surplus(race, attempts, serial) for serial in baseline.serial]
    if not all(by_order):
        return None
    effect = min(by_order[0], key=lambda each: each.kind is EffectKind.MAIL)
    symptom = Symptom.MAIL_TWICE if effect.kind is EffectKind.MAIL else Symptom.EFFECT_TWICE
    return Harm(symptom, effect.call.name, effect=effect)


def _server_error(race: Run, baseline: Baseline) -> Harm | None:
    def errors(run: Run) -> int:
        return sum(result.is_server_error for result in run.results)

    if errors(race) <= max(map(errors, baseline.serial)):
        return None
    failed = [statement for statement in race.statements if statement.response.error]
    tables = {region.name for statement in failed[-1:] for region in statement.effects.regions}
    return Harm(Symptom.SERVER_ERROR, _first_written(race, race.changes, among=tables))


def harm_of_crash(crashed: Run, retried: Run, once: Run, twice: Run) -> Harm | None:
    """``crashed`` ends with the crash, and ``retried`` goes on with the retry. The other two have no crash."""
    harms = [_harm_of_partial_writes(crashed, retried, once, twice), _harm_of_crash_to_outside(crashed, retried, once)]
    return min(filter(None, harms), key=lambda harm: harm.symptom.rank, default=None)


def _harm_of_partial_writes(crashed: Run, retried: Run, once: Run, twice: Run) -> Harm | None:
    changes, expected = retried.changes, once.changes
    is_atomic = not crashed.changes or all(change.is_activity for change in expected - crashed.changes)
    if is_atomic or changes in (expected, twice.changes):
        return None
    extra, missing = changes - expected, expected - changes
    if _only_miscounts(changes, twice.changes):  # the retry has counted as a second request
        extra, missing = changes - twice.changes, twice.changes - changes
    lost = without_values(expected) - without_values(changes)
    if lost := Counter(
        change for change in missing if Change(change.verb, *change.cell) in lost and not change.is_timestamp
    ):
        return Harm(Symptom.HALF_DONE, _first_written(once, lost), extra, missing)
    if numbers := Counter(change for change in extra if change.is_numeric):
        return Harm(Symptom.APPLIED_TWICE, _first_written(once, numbers), extra, missing)
    return Harm(Symptom.LEFTOVERS, _first_written(retried, extra), extra, missing) if extra else None


def _only_miscounts(one: Changes, other: Changes) -> bool:
    return all(change.is_statistic or change.is_timestamp for change in (one - other) + (other - one))


def _harm_of_crash_to_outside(crashed: Run, retried: Run, once: Run) -> Harm | None:
    if crashed.changes == once.changes and retried.changes != once.changes:
        return None  # the retry counts as a second request, as it would if only the response had been lost
    attempts = [Attempt(calls) for calls in retried.effect_calls]
    repeated = _surplus(retried, attempts, once)
    was_rolled_back = any(statement.is_abandoned and statement.effects.writes for statement in crashed.statements)
    for effect in sorted(repeated, key=lambda each: each.kind is not EffectKind.CALL):
        if effect.kind is EffectKind.CALL:  # a transaction cannot help with this; an idempotency key can
            return Harm(Symptom.EFFECT_TWICE, effect.call.name, effect=effect)
        if was_rolled_back:
            return Harm(Symptom.EFFECT_BEFORE_COMMIT, effect.call.name, effect=effect)
        if effect.kind is EffectKind.MAIL and crashed.changes != once.changes:
            return Harm(Symptom.MAIL_TWICE, effect.call.name, effect=effect)
    for discrepancy in _discrepancies(retried, attempts, once):
        if discrepancy.kind is Kind.LOST_EFFECT:
            return Harm(Symptom.EFFECT_LOST, discrepancy.effect.name, effect=_effect_of(once, discrepancy))
    return None


def is_broken(run: Run, references: Sequence[Run]) -> bool:
    """Return whether the last request of a run gets a response that no request gets in these serial runs."""
    usual = {outline for reference in references for outline in reference.outlines}
    # If the request logs its user out, a serial repeat does not get far enough to show how the endpoint refuses one.
    ends_login = any(reference.outlines[-1] in _LOGGED_OUT for reference in references)
    return run.outlines[-1] not in usual and (run.results[-1].is_server_error or not ends_login)


def as_broken(harm: Harm | None, run: Run) -> Harm:
    """Return the harm of a run after which the endpoint is broken, even if its rows look right."""
    if harm is None:
        return Harm(Symptom.BROKEN, _first_written(run, run.changes) or THE_CACHE)
    return replace(harm, symptom=Symptom.BROKEN)


def as_broken_by_crash(harm: Harm | None, crashed: Run, once: Run) -> Harm:
    """If the request has set a flag that it would have cleared again, that is the cause."""
    broken = as_broken(harm, crashed)
    lasting = {change.cell for change in once.changes}
    flags = Counter(change for change in crashed.changes if change.verb is Verb.UPDATE and change.cell not in lasting)
    return replace(broken, subject=_first_written(crashed, flags), is_stuck=True) if flags else broken


def _discrepancies(run: Run, attempts: Sequence[Attempt], reference: Run) -> list[Discrepancy]:
    return run.stage.effect_rules.compare(attempts, reference.effect_calls, usual=())


def _surplus(run: Run, attempts: Sequence[Attempt], reference: Run) -> list[Effect]:
    found = _discrepancies(run, attempts, reference)
    return [_effect_of(run, discrepancy) for discrepancy in found if discrepancy.kind is not Kind.LOST_EFFECT]


def _effect_of(run: Run, discrepancy: Discrepancy) -> Effect:
    return next(effect for result in run.results for effect in result.effects if effect.call == discrepancy.effect)


def _first_written(run: Run, changes: Changes, among: set[str] | None = None) -> str:
    """Return the table of these changes that the run writes first. One that is contested goes before any other."""
    tables = among or {change.table for change in changes}
    tables = (tables & run.stage.contested) or tables
    written = [region.name for statement in run.statements for region in sorted(statement.effects.writes)]
    return next((table for table in written if table in tables), min(tables, default=""))
