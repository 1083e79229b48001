"""Explains what a change of the clock has broken. The times of the calls say more here than their accesses."""

from dataclasses import replace
from datetime import datetime

from fencepost.base.text import shorten
from fencepost.findings.diagnostics import Diagnostic, Entry, Role
from fencepost.findings.kinds import Kind, Trigger
from fencepost.findings.locations import Locator
from fencepost.gate.diagnosis.counterfactuals import Counterfactuals
from fencepost.gate.diagnosis.differences import difference_of, notes_on
from fencepost.gate.diagnosis.evidence import TrialEvidence
from fencepost.gate.diagnosis.phrases import outcome
from fencepost.gate.diagnosis.timelines import TEXT_WIDTH
from fencepost.gate.target.target import Target
from fencepost.gate.violations.problems import AfterClockChange, WrongResult
from fencepost.gate.violations.timeline import ClockChange, ClockChanged, ClockSet
from fencepost.model.base import Raised
from fencepost.model.history import Operation

_DAYLIGHT_SAVING_HELP = "store and compare times in UTC, and convert them to local time only for display"
_STEP_BACK_HELP = "take order and ids from a counter, not from the time, and expect a stored time to lie in the future"


def diagnose_clock_change(
    problem: AfterClockChange, evidence: TrialEvidence, counterfactuals: Counterfactuals, target: Target
) -> Diagnostic:
    steps = evidence.violation.steps
    change = next(step.change for step in steps if isinstance(step, ClockChanged))
    difference = difference_of(evidence, counterfactuals)
    if difference and difference.expected:
        difference = replace(difference, reference="a steady clock gives")
    elif difference:
        difference = replace(difference, expected=("a new value",))

    notes = notes_on(evidence, difference)
    if change is not ClockChange.SET_BACK:
        notes.append(f"this is the change in {problem.zone}; it affects code that names such a zone, or runs in one")
    return Diagnostic(
        kind=Kind.CLOCK_CHANGE,
        trigger=Trigger.CLOCK_CHANGE,
        message=f"{_symptom(problem)} after {change.value}",
        location=Locator(target.module.__file__, []).locate(problem.stack),
        actors=evidence.actors,
        timeline=_timeline(evidence),
        difference=difference,
        notes=notes,
        help=_STEP_BACK_HELP if change is ClockChange.SET_BACK else _DAYLIGHT_SAVING_HELP,
    )


def _symptom(problem: AfterClockChange) -> str:
    match problem.problem:
        case WrongResult(Operation(call, Raised(error))):
            return f"{call.function}() raises {error}"
        case WrongResult(Operation(call), expected=()):
            return f"{call.function}() returns the same id again"
        case WrongResult(Operation(call)):
            return f"{call.function}() returns an incorrect result"
        case _:
            return "the stored state is incorrect"


def _timeline(evidence: TrialEvidence) -> list[Entry]:
    entries = []
    now = ""
    for step in evidence.violation.steps:
        match step:
            case ClockSet(time):
                now = _time_text(time)
            case ClockChanged(change):
                entries.append(Entry(Role.FAULT, change.value))
            case Operation(call, result):
                traced = evidence.call_of(step)
                actor = traced.actor if traced else 0
                entries.append(Entry(Role.CALL, f"{call} at {now}", actor))
                if result is not None:
                    entries.append(Entry(Role.RESULT, shorten(" ".join(outcome(step)), TEXT_WIDTH), actor))
    return entries


def _time_text(time: datetime) -> str:
    return f"{time.time().isoformat(timespec='milliseconds')} {time.tzname()}"
