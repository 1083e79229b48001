"""The sentence that says what has happened, and the names of those who took part."""

from collections.abc import Sequence

from fencepost.findings.kinds import Symptom
from fencepost.web.data.findings import Scenario
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.units import Retry, UnitKind
from fencepost.web.triage.failures import Failure, FailureCause, locked_by
from fencepost.web.triage.harm import Harm

_RACE_SYMPTOMS = {
    Symptom.BROKEN_INVARIANT: "the invariant `{invariant}` is broken",
    Symptom.BROKEN: "{endpoint} is broken from then on",
    Symptom.ACCEPTED_TWICE: "both succeed, although one should be refused",
    Symptom.EFFECT_TWICE: "`{subject}` happens too often",
    Symptom.LOST_UPDATE: "an update of {subject} is lost",
    Symptom.APPLIED_TWICE: "a change to {subject} is applied twice",
    Symptom.HALF_DONE: "one {noun} fails, but still changes {subject}",
    Symptom.NOT_SERIALIZABLE: "{subject} ends up with different data than if {they} run one after the other",
    Symptom.EFFECT_LOST: "`{subject}` happens too rarely",
    Symptom.MAIL_TWICE: "a mail is sent twice",
    Symptom.DUPLICATE_ROWS: "{subject} gets a duplicate row",
    Symptom.LEFTOVERS: "the {noun} that fails leaves rows in {subject}",
    Symptom.SERVER_ERROR: "one {noun} fails with a server error, but the data stays intact",
}
_CRASH_SYMPTOMS = {
    Symptom.BROKEN_INVARIANT: "the invariant `{invariant}` is broken",
    Symptom.BROKEN: "{endpoint} is broken from then on",
    Symptom.EFFECT_TWICE: "the retry repeats `{subject}`",
    Symptom.APPLIED_TWICE: "the retry applies a change to {subject} again",
    Symptom.HALF_DONE: "its write to {subject} is missing, even after a retry",
    Symptom.EFFECT_BEFORE_COMMIT: "`{subject}` has happened for a transaction that never commits",
    Symptom.EFFECT_LOST: "`{subject}` never happens, even after a retry",
    Symptom.MAIL_TWICE: "the retry sends a mail again",
    Symptom.LEFTOVERS: "it leaves rows in {subject} that the retry does not reuse",
}


def headline_of_race(
    harm: Harm, phrase: str, failure: Failure | None, scenario: Scenario, units: Sequence[RecordedUnit]
) -> str:
    """Return the headline. ``phrase`` is that of the ``Discrepancy``, and goes before the text of the symptom."""
    kinds = {unit.kind for unit in units}
    kind = kinds.pop() if len(kinds) == 1 else UnitKind.TASK
    if failure:
        consequence = _describe_failure(failure)
    elif phrase and harm.symptom in (Symptom.HALF_DONE, Symptom.LEFTOVERS):
        consequence = f"one {kind.noun} fails, and {phrase}"
    else:
        consequence = phrase or _fill(_RACE_SYMPTOMS[harm.symptom], harm, kind)
    return f"if {_occasion(scenario, *units)}, {consequence}"


def headline_of_early_start(harm: Harm, phrase: str, error: str, task: str, unit: RecordedUnit) -> str:
    if error:
        consequence = f"it fails with {error.partition(':')[0]}"
    else:
        consequence = phrase or _fill(_RACE_SYMPTOMS[harm.symptom], harm, UnitKind.TASK)
    return f"if the task {task} starts as soon as {unit.endpoint} has enqueued it, {consequence}"


def headline_of_crash(harm: Harm, phrase: str, unit: RecordedUnit) -> str:
    if unit.delivery.retry is Retry.AFTER_EXCEPTION:
        occasion = f"{unit.endpoint} gets an exception halfway"
    elif unit.delivery.retry is Retry.AFTER_KILL:
        occasion = f"the worker is killed during {unit.endpoint}"
    else:
        occasion = f"the {'server' if unit.kind is UnitKind.REQUEST else 'process'} crashes during {unit.endpoint}"
    consequence = f"after a retry {phrase}" if phrase else _fill(_CRASH_SYMPTOMS[harm.symptom], harm, unit.kind)
    return f"if {occasion}, {consequence}"


def actors_of_race(scenario: Scenario, units: Sequence[RecordedUnit]) -> list[str]:
    if units[0].endpoint != units[1].endpoint:
        return [f"{name}: {unit.endpoint}" for name, unit in zip("AB", units, strict=True)]
    return [f"{'user' if scenario is Scenario.TWO_USERS else units[0].kind.noun} {name}" for name in "AB"]


def _occasion(scenario: Scenario, first: RecordedUnit, second: RecordedUnit) -> str:
    if first.endpoint != second.endpoint:
        return f"{first.endpoint} and {second.endpoint} run at once"
    if scenario is Scenario.TWO_USERS:
        return f"two users send {first.endpoint} at once"
    verb, input_ = ("is sent", "payloads") if first.kind is UnitKind.REQUEST else ("runs", "arguments")
    difference = f", with different {input_}" if scenario in (Scenario.PAIR, Scenario.RIVAL) else ""
    return f"{first.endpoint} {verb} twice at once{difference}"


def _fill(text: str, harm: Harm, kind: UnitKind) -> str:
    endpoint = harm.follower or f"the {'endpoint' if kind is UnitKind.REQUEST else kind}"
    they = "the requests" if kind is UnitKind.REQUEST else "they"
    return text.format(subject=harm.subject, invariant=harm.invariant, endpoint=endpoint, noun=kind.noun, they=they)


def _describe_failure(failure: Failure) -> str:
    if failure.lock_orders:
        orders = [(locked_by(held), locked_by(wanted)) for held, wanted in failure.lock_orders]
        if orders[0] == orders[1]:
            return f"they deadlock, since they lock rows of {orders[0][0]} in opposite orders"
        sides = [f"{name} locks {held} and then {wanted}" for name, (held, wanted) in zip("AB", orders, strict=True)]
        return f"they deadlock: {', but '.join(sides)}"
    if failure.cause is FailureCause.DEADLOCK:
        return f"they deadlock, and one fails with {failure.exception}"
    if not failure.constraint:
        return f"one fails with {failure.exception}"
    link = "after it has violated" if failure.is_consequence else "on"
    return f"one fails with {failure.exception} {link} the constraint {failure.constraint}"
