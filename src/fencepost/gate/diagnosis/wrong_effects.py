"""Explains a violation in which the results and the storage are correct, but the calls of the ``EFFECTS`` are not."""

from fencepost.base.call_sites import CallStack
from fencepost.base.text import counted
from fencepost.findings.diagnostics import Difference
from fencepost.findings.kinds import Kind
from fencepost.findings.secrets import Secrets
from fencepost.gate.diagnosis.evidence import Conclusion, TrialEvidence
from fencepost.gate.diagnosis.phrases import condition, subject
from fencepost.gate.diagnosis.traced_calls import TracedCall
from fencepost.gate.violations.problems import WrongEffects


def explain_effects(evidence: TrialEvidence, problem: WrongEffects) -> Conclusion:
    race = evidence.suspect_race
    suspect = evidence.faulted or (race or evidence.calls)[-1]
    culprit = (problem.operation and evidence.call_of(problem.operation)) or suspect
    return Conclusion(
        kind=problem.kind,
        trigger=evidence.trigger,
        message=_message(problem, culprit) + condition(evidence.triggers),
        stack=_stack(problem, [culprit, *evidence.calls]),
        calls=[*race, culprit],
    )


def _message(problem: WrongEffects, culprit: TracedCall) -> str:
    effect = f"{problem.effect.name}()"
    if problem.kind is Kind.LOST_EFFECT:
        return f"{subject(culprit)} takes effect without calling {effect}"
    if problem.kind is Kind.DUPLICATE_EFFECT:
        return f"{subject(culprit)} repeats a call of {effect}"
    if problem.has_failed:
        return f"{subject(culprit)} calls {effect} without storing its write"
    return f"{subject(culprit)} calls {effect} where no sequential run does"


def _stack(problem: WrongEffects, calls: list[TracedCall]) -> CallStack:
    """Return where the effect is called. A call that is missing has no line, so a fault or another call must do."""
    events = [event for call in calls for event, effect in call.effects if effect.name == problem.effect.name]
    same = [event for event in events if event.what is problem.effect]
    faults = [event for call in calls for event, _ in call.faults if event.stack]
    return next((event.stack for event in (*same, *events, *faults)), ())


def difference_in_effects(problem: WrongEffects) -> Difference:
    actual = counted(problem.actual_count, "time")
    reference = "for the same results and final state, a sequential run calls it"
    call = Secrets().conceal(problem.pattern)
    return Difference(f"{call} was called", actual, reference, (counted(problem.expected_count, "time"),))


def notes_on_effects(problem: WrongEffects) -> list[str]:
    """Name the declarations that would accept the behavior."""
    name = problem.effect.name
    if problem.kind is Kind.LOST_EFFECT:
        return []
    notes = []
    if problem.effect.idempotency_key and (problem.has_failed or problem.kind is Kind.DUPLICATE_EFFECT):
        notes.append("the idempotency key does not help, because it differs from one attempt to the next")
    if problem.sequel and not problem.is_compensated:
        declaration = f"fencepost.compensated({name}, by={problem.sequel})"
        notes.append(f"if {problem.sequel}() undoes {name}(), write {declaration} in EFFECTS")
    if problem.is_repeatable:
        notes.append(
            f"if {name}() may be repeated, as by an outbox relay, write fencepost.at_least_once({name}) in EFFECTS"
        )
    notes.append(
        f"if its calls do not matter, as for logging or a lookup, write fencepost.unchecked({name}) in EFFECTS"
    )
    return notes
