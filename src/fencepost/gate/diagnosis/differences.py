"""Finds the one observation of a violation that is wrong, and the values that would have been correct."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from difflib import SequenceMatcher

from fencepost.findings.diagnostics import Difference
from fencepost.gate.diagnosis.counterfactuals import Counterfactuals
from fencepost.gate.diagnosis.evidence import TrialEvidence
from fencepost.gate.diagnosis.phrases import outcome, value_text, without_scratch_path
from fencepost.gate.diagnosis.wrong_effects import difference_in_effects, notes_on_effects
from fencepost.gate.violations.problems import (
    BaselineChanged,
    CorruptDatabase,
    NotLinearizable,
    OpenFailed,
    ResourceLeaked,
    SharedConnection,
    TimeoutIgnored,
    UnreadableState,
    WrongEffects,
    WrongResult,
    WrongState,
)
from fencepost.model.base import LOCKED, Raised
from fencepost.model.comparison import same_result
from fencepost.model.generated import generated_places, masked
from fencepost.model.history import INDETERMINATE, Operation

EXPECTED = "expected"
EVERY_ORDER = "every sequential order with the results above gives"  # one with other results may give another value
MAX_CHANGES = 10  # of a saved baseline; the reproducer lists all


def difference_of(evidence: TrialEvidence, counterfactuals: Counterfactuals) -> Difference | None:
    """Return the difference, or None if the problem is not a matter of one value."""
    match evidence.problem:
        case WrongResult(operation, expected):
            reference = EXPECTED
            if sequential := sequential_results(evidence, counterfactuals):
                expected = tuple(sequential)
                is_unique = len({repr(result) for result in sequential}) == 1
                reference = EVERY_ORDER if is_unique else "a sequential order gives"
            return _of_result(evidence.printable(operation), _subject(evidence, operation), reference, expected)
        case NotLinearizable():
            return _of_race(evidence, counterfactuals)
        case WrongState(path, actual, expected_texts):
            subject = f"afterwards, {path} is" if path[:1].isalpha() else f"afterwards, the state{path} is"
            return Difference(subject, actual, EXPECTED, _most_similar_first(actual, expected_texts))
        case WrongEffects() as problem:
            return difference_in_effects(problem)
        case _:
            return None


def sequential_results(evidence: TrialEvidence, counterfactuals: Counterfactuals) -> list[object]:
    """If a result is wrong after a race without faults, return what the sequential orders of the race give instead."""
    is_after_race = isinstance(evidence.problem, WrongResult) and evidence.races and not evidence.faulted
    return counterfactuals.sequential_results() if is_after_race else []


def notes_on(evidence: TrialEvidence, difference: Difference | None) -> list[str]:
    """Return the facts about a problem that its difference does not cover."""
    match evidence.problem:
        case NotLinearizable() if difference is None:
            return ["no sequential order of the concurrent calls gives all of these results"]
        case UnreadableState(error_type, message):
            return [without_scratch_path(f"reading the stored state raised {error_type}: {message}")]
        case TimeoutIgnored():
            return [
                "SQLite does not wait for a lock if that could deadlock, so a longer timeout does not help",
                "if callers expect this error, declare it with @fencepost.busy, or in the model's method excused()",
            ]
        case CorruptDatabase(message):
            return [f"SQLite's integrity check reports: {message}"]
        case WrongEffects() as problem:
            return notes_on_effects(problem)
        case OpenFailed(error_type, message):
            return [without_scratch_path(f"open() raised {error_type}: {message}")]
        case ResourceLeaked(leak):
            return [f"after all handles have been closed, {leak.text}"]
        case SharedConnection():
            return ["two children each sent a request on their parent's connection before either had a response"]
        case BaselineChanged(_, changes):
            labels = {"-": "saved:", "+": "now:  "}
            return [labels[change[0]] + change[1:] for change in changes[:MAX_CHANGES]]
        case _:
            return []


def _of_race(evidence: TrialEvidence, counterfactuals: Counterfactuals) -> Difference | None:
    """Blame one result, if changing it alone makes the race linearizable: an error if possible, or else the latest."""
    race = evidence.episodes[-1].calls
    suspects = [call for call in race if call.operation.result not in (INDETERMINATE, LOCKED)]
    for call in sorted(suspects, key=lambda call: (call.has_succeeded, -call.ended_ns)):
        if expected := counterfactuals.correct_results(race, call):
            return _of_result(call.operation, _subject(evidence, call.operation), EXPECTED, expected)
    return None


def _subject(evidence: TrialEvidence, operation: Operation) -> str:
    """Name the call with the wrong result, so that it cannot be mistaken for an equal call in the timeline."""
    call = evidence.call_of(operation)
    text = "open()" if call and call.stopped_in_open else str(operation.call)
    equal = [other for other in evidence.calls if other is not call and str(other.operation.call) == text]
    if call is None:
        return f"afterwards, {text}" if equal else text
    is_concurrent = any(call in race and other in race for other in equal for race in evidence.races)
    return f"in {evidence.actors[call.actor]}, {text}" if is_concurrent else text


def _of_result(operation: Operation, subject: str, reference: str, expected: Sequence[object]) -> Difference:
    # A generated id is no difference, and must not distract from the real one.
    verb, actual = outcome(replace(operation, result=masked(operation.result, generated_places(expected))))
    if isinstance(operation.result, Raised) and not any(isinstance(result, Raised) for result in expected):
        return Difference(f"{subject} {verb}", actual, EXPECTED, ("no exception",))
    texts = [_expected_text(result) for result in expected if not same_result(operation.result, result)]
    return Difference(f"{subject} {verb}", actual, reference, _most_similar_first(actual, texts))


def _expected_text(result: object) -> str:
    return f"an exception ({result.error})" if isinstance(result, Raised) and result != LOCKED else value_text(result)


def _most_similar_first(actual: str, texts: Iterable[str]) -> tuple[str, ...]:
    return tuple(sorted(set(texts), key=lambda text: (-SequenceMatcher(a=actual, b=text).quick_ratio(), text)))
