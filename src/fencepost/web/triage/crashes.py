"""Names the symptom of a crash. The package defines the terms."""

from collections import Counter
from dataclasses import dataclass, replace
from typing import Self

from fencepost.findings.kinds import Symptom
from fencepost.model.effects import Attempt
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.rules import Rule
from fencepost.web.execution.actors import CACHED_FOR_GOOD
from fencepost.web.execution.changes import (
    Change,
    Changes,
    ChangeType,
    inserted_tables,
    without_times,
    without_values,
)
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.replay.messages import EffectKind
from fencepost.web.triage.evidence import proof_of_crash
from fencepost.web.triage.harm import (
    Harm,
    Judgment,
    as_broken,
    as_violation,
    check_judgment,
    first_written,
    is_broken,
    lost_effects,
    surplus_effects,
    tables_of,
    worst,
)
from fencepost.web.triage.values import are_statistics


@dataclass(frozen=True, kw_only=True)
class CrashRuns:
    """A crash, its retry, and the correct runs with which they are compared.

    A crash is harmless if the retry leaves what the request leaves when it is made once.

    If a user has asked for the retry, it may also leave what the request leaves when it is made twice.
    """

    recording: RecordedUnit
    once: RequestRun
    twice: RequestRun
    crashed: RequestRun
    """The run that ends with the crash."""
    retried: RequestRun
    """The run that goes on with the retry."""

    @property
    def may_count_twice(self) -> bool:
        """Whether the outcome of two whole requests is correct, too. That holds for a user's retry, not a queue's."""
        return not self.recording.delivery.retry.is_automatic

    def with_logs(self) -> Self:
        return replace(
            self,
            once=self.once.with_logs(),
            twice=self.twice.with_logs(),
            crashed=self.crashed.with_logs(),
            retried=self.retried.with_logs(),
        )


def judge_crash(runs: CrashRuns) -> Judgment | None:
    """Judge a crash, or return None if its outcome is correct. An invariant must hold even before the retry."""
    judgment = _judge_outcome(runs)
    check_judgment(judgment)
    broken = [run for run in (runs.crashed, runs.retried) if run.violations]
    return as_violation(judgment, broken[0]) if broken else judgment


def _judge_outcome(runs: CrashRuns) -> Judgment | None:
    """Look for a symptom without the new rows of log tables, and then with them.

    A second line in an audit log is a note. Only a later request that goes wrong can still make it an error.
    """
    harm = _worst_symptom(runs)
    if harm is None or harm.is_excused:
        in_logs = _harm_to_rows(runs.with_logs())
        if in_logs and not _is_atomic(runs.with_logs()):
            harm = in_logs.as_note(Rule.LOG)
    if harm is None:
        is_correct = runs.retried.declared_changes in (runs.once.declared_changes, runs.twice.declared_changes)
        return None if is_correct else Rule.DECLARED
    return replace(harm, rule=Rule.FAILED_LOGIN) if _is_failed_login(runs) else harm


def _worst_symptom(runs: CrashRuns) -> Harm | None:
    """Return the most severe symptom of a crash, with its proof if there is one."""

    def proven(harm: Harm | None) -> Harm | None:
        if harm is None or harm.is_excused:
            return harm
        correct = [runs.once, runs.twice] if runs.may_count_twice else [runs.once]
        return harm.shown_by(proof_of_crash(harm, runs.recording, runs.retried, correct))

    in_rows = _harm_to_rows(runs)
    if in_rows and _is_atomic(runs):
        in_rows = in_rows.as_note(Rule.ATOMIC_CRASH)
    harm = worst(map(proven, [in_rows, _harm_to_outside(runs)]))
    if _may_break(runs) and is_broken(runs.retried, [runs.twice]):
        return _as_broken_by_crash(harm, runs)
    return harm


def _is_atomic(runs: CrashRuns) -> bool:
    """Return whether a crash has stored all rows or none, and so has an excuse for what its retry leaves."""
    if not runs.crashed.changes:
        # A view marks an event as handled in Redis, and crashes before its transaction. If the retry then answers 200
        # and stores nothing, the event is lost without anybody knowing, and that has no excuse.
        retry_looks_successful = runs.retried.outlines[-1] == runs.once.outlines[0]
        return not retry_looks_successful
    has_stored_all = not runs.once.changes - runs.crashed.changes
    return has_stored_all and runs.may_count_twice  # a task must cope with being delivered again after its commit


def _is_failed_login(runs: CrashRuns) -> bool:
    """Return whether a login has crashed after it used up something like a one-time code.

    The retry is then refused, and the user asks for a new code. A sign-up is different, since it leaves new rows.
    """
    changes = runs.crashed.changes
    is_login = runs.once.results[0].logins > 0
    has_only_changed_old_rows = bool(changes) and not inserted_tables(changes)
    retry_has_server_error = runs.retried.results[-1].has_failed
    return is_login and has_only_changed_old_rows and not retry_has_server_error


def _may_break(runs: CrashRuns) -> bool:
    """Return whether a crash may have left something that breaks later requests for good.

    The request must have stored a part of its rows, or have cached something without an expiry, such as a lock.
    Otherwise only the user's HTTP session can make the retry differ, and a session does not last.
    """
    changes = runs.crashed.changes
    is_halfway = bool(changes) and changes != runs.once.changes
    return is_halfway or any(CACHED_FOR_GOOD in action.marks for action in runs.crashed.execution.actions)


def _as_broken_by_crash(harm: Harm | None, runs: CrashRuns) -> Harm:
    """Return the harm of a crash that breaks the endpoint.

    If the request has set a flag that it would have cleared again, such as ``is_exporting``, the finding is about the
    table of that flag.
    """
    crashed = runs.crashed
    broken = as_broken(harm if harm and not harm.is_excused else None, crashed)
    lasting = {change.cell for change in runs.once.changes}
    flags = {
        change.table for change in crashed.changes if change.verb is ChangeType.UPDATE and change.cell not in lasting
    }
    return replace(broken, subject=first_written(crashed, flags), is_stuck=True) if flags else broken


def _harm_to_rows(runs: CrashRuns) -> Harm | None:
    """Return the symptom in the rows after the retry, if they are wrong."""
    changes, once, twice = (run.changes for run in (runs.retried, runs.once, runs.twice))
    if changes == once or (runs.may_count_twice and changes == twice):
        return None
    # If the rows are those of two requests but for a `view_count`, the finding is about that, and not about the rest.
    is_nearly_twice = are_statistics(without_times((changes - twice) + (twice - changes)), [runs.once])
    expected = twice if runs.may_count_twice and is_nearly_twice else once
    extra = changes - expected
    missing = expected - changes

    def harm(symptom: Symptom, run: RequestRun, about: Changes) -> Harm:
        return Harm(symptom, first_written(run, tables_of(about)), extra, missing)

    unwritten = without_values(once) - without_values(changes)
    if lost := Counter(change for change in without_times(missing) if Change(change.verb, *change.cell) in unwritten):
        return harm(Symptom.HALF_DONE, runs.once, lost)  # an order is paid, but has no receipt
    if numbers := Counter(change for change in extra if change.is_quantity):
        return harm(Symptom.APPLIED_TWICE, runs.once, numbers)  # the stock has dropped by two for one order
    if extra:
        return harm(Symptom.LEFTOVERS, runs.retried, extra)  # an order without lines lies beside the complete one
    return harm(Symptom.HALF_DONE, runs.once, missing)


def _harm_to_outside(runs: CrashRuns) -> Harm | None:
    """Return the symptom in the effects of a crash and its retry, compared with those of one whole request."""
    crashed, retried, once = runs.crashed, runs.retried, runs.once
    had_stored_all = crashed.changes == once.changes
    retry_is_second_request = runs.may_count_twice and had_stored_all and retried.changes != once.changes
    if retry_is_second_request:  # two comments and two mails, as if only the first response had been lost
        return None

    attempts = [Attempt(calls) for calls in retried.effect_calls]
    repeated = surplus_effects(retried, attempts, once)
    was_rolled_back = any(statement.is_abandoned and statement.effects.writes for statement in crashed.statements)
    for effect in sorted(repeated, key=lambda each: (each.is_guess, each.kind is not EffectKind.CALL)):
        if effect.kind is EffectKind.CALL:  # a second charge; a transaction cannot help, but an idempotency key can
            return Harm(Symptom.EFFECT_TWICE, effect.call.name, effect=effect)
        if was_rolled_back:  # a mail or a task for an order that has never existed
            return Harm(Symptom.EFFECT_BEFORE_COMMIT, effect.call.name, effect=effect)
        if effect.kind is EffectKind.MAIL and not had_stored_all:  # a reminder goes out before it is marked as sent
            return Harm(Symptom.MAIL_TWICE, effect.call.name, effect=effect)
    if lost := lost_effects(retried, attempts, once):
        return Harm(Symptom.EFFECT_LOST, lost[0].call.name, effect=lost[0])
    if not repeated:
        return None

    # Nothing was rolled back, and a task or a mail is merely sent again. Delivery at least once does that, too.
    effect = min(repeated, key=lambda each: each.kind is EffectKind.MAIL)
    symptom = Symptom.MAIL_TWICE if effect.kind is EffectKind.MAIL else Symptom.EFFECT_TWICE
    return Harm(symptom, effect.call.name, effect=effect, rule=Rule.REQUEUED)
