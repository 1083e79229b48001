"""Assembles the diagnostic of a violation."""

import contextlib
import inspect
import os
from dataclasses import replace
from http import HTTPStatus

from fencepost.base.call_sites import CallSite
from fencepost.base.notices import post_internal_error
from fencepost.findings.diagnostics import Diagnostic, Location
from fencepost.findings.kinds import Kind, Trigger
from fencepost.findings.locations import Locator, location_of
from fencepost.gate.diagnosis.changed_results import ChangedResults
from fencepost.gate.diagnosis.clock_changes import diagnose_clock_change
from fencepost.gate.diagnosis.counterfactuals import Counterfactuals
from fencepost.gate.diagnosis.differences import difference_of, notes_on, sequential_results
from fencepost.gate.diagnosis.evidence import Conclusion, TrialEvidence
from fencepost.gate.diagnosis.faults import explain_lock, explain_write
from fencepost.gate.diagnosis.guarantees import as_breach, with_culprit
from fencepost.gate.diagnosis.locks import explain_holders, remedy_for_lock
from fencepost.gate.diagnosis.power_loss import explain_power_loss, notes_on_power_loss
from fencepost.gate.diagnosis.races import explain_race
from fencepost.gate.diagnosis.refusals import note_on_refusal
from fencepost.gate.diagnosis.remedies import remedy
from fencepost.gate.diagnosis.second_open import diagnose_second_open
from fencepost.gate.diagnosis.symptoms import explain_fork_ending, explain_generally, explain_symptom
from fencepost.gate.diagnosis.timelines import access_text, timeline_of
from fencepost.gate.diagnosis.traced_calls import TracedCall
from fencepost.gate.diagnosis.waits import notes_on_wait
from fencepost.gate.target.frameworks import uses_web_framework
from fencepost.gate.target.target import Target
from fencepost.gate.violations.problems import AfterClockChange, AfterSecondOpen, CallHangs, WrongResult
from fencepost.gate.violations.violation import LockHolders, Violation

SHARED_HANDLE_NOTE = "the two tasks share one handle; if that is not supported, set SHARED = False in the check file"
SERVER_ERROR_NOTE = (
    "a status of 500 may hide an exception that is acceptable, such as a lock timeout;"
    " make the test client raise it, as with app.testing = True in Flask"
)
UNEXPLAINED = "the check failed, but an internal error kept Fencepost from explaining why; see the reproducer"
UNTRACED_NOTE = "the timeline omits the statements of SQLite connections with check_same_thread=False"


def diagnose(violation: Violation, target: Target) -> Diagnostic:
    """Explain a violation. Run this in the process of the check, which has the model and the code under test."""
    # A model need not cope with a history that never happened. If it raises, do without the counterfactuals.
    with contextlib.suppress(Exception):
        return _diagnose(TrialEvidence(violation), Counterfactuals(violation, target), target)
    try:
        return _diagnose(TrialEvidence(violation), Counterfactuals(Violation(violation.problem), target), target)
    except Exception as error:  # noqa: BLE001 - a finding must not be lost because it cannot be explained
        post_internal_error(error, "while diagnosing a finding")
        return Diagnostic(kind=Kind.WRONG_RESULT, trigger=Trigger.NONE, message=UNEXPLAINED)


def as_reported(violation: Violation, target: Target) -> Violation:
    """Return the violation with the actual and expected results that its diagnostic shows, for its reproducer."""
    changed_results = ChangedResults(violation.recorded_results)
    reported = replace(violation, steps=[changed_results.restore_step(step) for step in violation.steps])
    with contextlib.suppress(Exception):  # as in ``diagnose``
        expected = sequential_results(TrialEvidence(violation), Counterfactuals(violation, target))
        if expected and isinstance(violation.problem, WrongResult):
            reported.problem = replace(violation.problem, expected=tuple(expected))
    return reported


def _diagnose(evidence: TrialEvidence, counterfactuals: Counterfactuals, target: Target) -> Diagnostic:
    if isinstance(evidence.violation.problem, AfterClockChange):
        return diagnose_clock_change(evidence.violation.problem, evidence, counterfactuals, target)
    if isinstance(evidence.violation.problem, AfterSecondOpen):
        diagnostic = diagnose_second_open(evidence, counterfactuals, target)
    else:
        diagnostic = _diagnose_by_rules(evidence, counterfactuals, target)
    guarantee = evidence.violation.guarantee
    return as_breach(diagnostic, evidence, guarantee) if guarantee else diagnostic


def _diagnose_by_rules(evidence: TrialEvidence, counterfactuals: Counterfactuals, target: Target) -> Diagnostic:
    conclusion = with_culprit(_conclude(evidence, counterfactuals), evidence)
    statements = [(access_text(step.access), step.event.stack) for call in evidence.calls for step in call.steps]
    locator = Locator(target.module.__file__, statements)
    difference = difference_of(evidence, counterfactuals)
    notes = notes_on(evidence, difference) + notes_on_wait(evidence)
    if refusal := note_on_refusal(evidence, conclusion.kind, counterfactuals, target):
        notes.append(refusal)
    if uses_web_framework() and any(map(_returned_server_error, evidence.calls)):
        notes.append(SERVER_ERROR_NOTE)
    if evidence.power_loss:
        notes += notes_on_power_loss(evidence.power_loss, target)
    if evidence.shares_handle_between_tasks:
        notes.append(SHARED_HANDLE_NOTE)
    if evidence.violation.has_untraced_statements:
        notes.append(UNTRACED_NOTE)
    if callers := locator.callers(conclusion.stack):
        notes.append(f"called from {', from '.join(map(_short_location, callers))}")
    timeline = timeline_of(evidence, conclusion, counterfactuals, locator)
    diagnostic = Diagnostic(
        kind=conclusion.kind,
        trigger=conclusion.trigger,
        message=conclusion.message,
        location=locator.locate(conclusion.stack) or _definition(conclusion, target),
        actors=evidence.actors if timeline else (),
        timeline=timeline,
        difference=difference,
        notes=notes,
        help=remedy_for_lock(evidence, conclusion) or remedy(evidence, conclusion, target),
    )
    framework = evidence.violation.framework
    return _blaming(framework, diagnostic) if framework else diagnostic


def _blaming(framework: str, diagnostic: Diagnostic) -> Diagnostic:
    evidence = f"the signal arrived while {framework} was managing a connection; with a new one, everything is correct"
    return replace(
        diagnostic,
        message=f"{diagnostic.message}; the cause lies within {framework}, not in your code",
        notes=[*diagnostic.notes, evidence],
        help="this does no harm if the process exits after the signal; otherwise, do not use that connection again",
    )


def _returned_server_error(call: TracedCall) -> bool:
    result = call.operation.result
    return isinstance(result, int) and result == HTTPStatus.INTERNAL_SERVER_ERROR


def _conclude(evidence: TrialEvidence, counterfactuals: Counterfactuals) -> Conclusion:
    """Apply the rules, those with the most direct evidence first."""
    if isinstance(evidence.violation.layout, LockHolders):  # there, a lock that outlives its call is intended
        return explain_symptom(evidence) or explain_holders(evidence, counterfactuals, evidence.violation.layout)
    if isinstance(evidence.problem, CallHangs) and (conclusion := explain_lock(evidence)):
        return conclusion
    return (
        explain_symptom(evidence)
        or explain_fork_ending(evidence)
        or explain_power_loss(evidence)
        or explain_lock(evidence)
        or explain_race(evidence, counterfactuals)
        or explain_write(evidence, counterfactuals)
        or explain_generally(evidence)
    )


def _short_location(location: Location) -> str:
    return f"{os.path.basename(location.path)}:{location.line} in {location.function}"


def _definition(conclusion: Conclusion, target: Target) -> Location | None:
    """Without any recorded line, point to the function of the check file through which the call was made."""
    if not conclusion.calls or not target.traits.may_have_mistakes:  # otherwise, that file is Fencepost's own
        return None
    function = getattr(target.module, conclusion.calls[-1].operation.call.function, None)
    if not inspect.isfunction(function):
        return None
    code = function.__code__
    return location_of(CallSite(code.co_filename, code.co_firstlineno, code.co_qualname))
