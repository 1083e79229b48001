"""Puts a violation into the words of the guarantee that it breaks."""

from dataclasses import replace

from fencepost.findings.diagnostics import Diagnostic
from fencepost.findings.kinds import Kind, Trigger
from fencepost.gate.diagnosis.evidence import Conclusion, TrialEvidence
from fencepost.gate.diagnosis.phrases import condition, joined, subject
from fencepost.gate.diagnosis.symptoms import last_stack
from fencepost.model.conventions import Guarantee


def with_culprit(conclusion: Conclusion, evidence: TrialEvidence) -> Conclusion:
    """Point to the write that has done the harm, if that is known. The wrong result often comes later."""
    culprit = evidence.violation.culprit
    call = evidence.call_of(culprit) if culprit else None
    return replace(conclusion, stack=call.error_stack or last_stack(call), calls=[call]) if call else conclusion


def as_breach(diagnostic: Diagnostic, evidence: TrialEvidence, guarantee: Guarantee) -> Diagnostic:
    """Name the guarantee. If the diagnostic has found a specific cause, keep that as a note, along with its help."""
    has_cause = not diagnostic.kind.is_general and not (guarantee.is_stated and diagnostic.trigger is Trigger.NONE)
    notes = [f"the cause: {diagnostic.message}"] if has_cause else []
    notes += [*diagnostic.notes, *evidence.violation.notes]
    if guarantee.waiver and (diagnostic.trigger is Trigger.NONE or guarantee.is_often_waived):
        notes.append(guarantee.waiver)
    circumstances = _circumstances(diagnostic, evidence)
    message = circumstances + guarantee.breach
    if guarantee.is_stated and circumstances:  # the user's own sentence comes first
        message = f"{guarantee.breach}{';' if evidence.faulted else ''} {circumstances.rstrip(':, ')}"
    return replace(
        diagnostic,
        kind=Kind.BROKEN_GUARANTEE,
        guarantee=guarantee.name,
        message=f"{guarantee.name}: {message}",
        notes=notes,
        help=diagnostic.help if has_cause or evidence.faulted else guarantee.remedy,
    )


def _circumstances(diagnostic: Diagnostic, evidence: TrialEvidence) -> str:
    if evidence.faulted:
        lost = evidence.power_loss.lost if evidence.power_loss else ()
        unsafe = (evidence.call_of(lost[0]) if lost else None) or evidence.faulted
        return f"{subject(unsafe)} is not safe{condition(evidence.triggers)}: "
    if race := evidence.suspect_race:
        return f"if calls of {joined(call.name for call in race if call.steps)} run concurrently, "
    return "" if diagnostic.trigger is Trigger.NONE else f"{condition([diagnostic.trigger]).lstrip()}, "
