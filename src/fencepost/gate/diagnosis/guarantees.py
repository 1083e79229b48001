"""Puts a violation into the words of the queue's guarantee that it breaks."""

from dataclasses import replace

from fencepost.findings.diagnostics import Diagnostic
from fencepost.findings.kinds import Kind, Trigger
from fencepost.gate.diagnosis.evidence import Conclusion, TrialEvidence
from fencepost.gate.diagnosis.phrases import condition, joined, subject
from fencepost.gate.diagnosis.symptoms import last_stack
from fencepost.model.queue_guarantees import FENCE, FENCED, WITHOUT_A_FENCE, Guarantee


def with_culprit(conclusion: Conclusion, evidence: TrialEvidence, guarantee: Guarantee) -> Conclusion:
    """Without a fault or a race, point to the likeliest call, since the wrong result often comes later.

    In ``claim(); ack(t1); sweep(); claim()``, the last claim returns a job that is done, but the sweep has revived it.
    """
    if conclusion.trigger is not Trigger.NONE:
        return conclusion
    for role in guarantee.suspects:
        if calls := [call for call in evidence.calls if call.operation.call.function == role]:
            return replace(conclusion, stack=last_stack(calls[-1]), calls=[calls[-1]])
    return conclusion


def as_breach(diagnostic: Diagnostic, evidence: TrialEvidence, guarantee: Guarantee) -> Diagnostic:
    """Name the guarantee. If the diagnostic has found a specific cause, keep that as a note, along with its help."""
    has_cause = not diagnostic.kind.is_general
    notes = [f"the cause: {diagnostic.message}"] if has_cause else []
    notes += diagnostic.notes
    if guarantee in FENCED:
        notes.append(f'{WITHOUT_A_FENCE}; if that is enough, write QueueGuarantees(waive="{FENCE}")')
    elif guarantee.can_be_waived and diagnostic.trigger is Trigger.NONE:
        notes.append(f'if the queue does this by design, write QueueGuarantees(waive="{guarantee.name}")')
    return replace(
        diagnostic,
        kind=Kind.BROKEN_GUARANTEE,
        guarantee=guarantee.name,
        message=f"{guarantee.name}: {_circumstances(diagnostic, evidence)}{guarantee.breach}",
        notes=notes,
        help=diagnostic.help if has_cause or evidence.faulted else guarantee.remedy,
    )


def _circumstances(diagnostic: Diagnostic, evidence: TrialEvidence) -> str:
    if evidence.faulted:
        return f"{subject(evidence.faulted)} is not safe{condition(evidence.triggers)}: "
    if race := evidence.suspect_race:
        return f"if calls of {joined(call.name for call in race if call.steps)} run concurrently, "
    return "" if diagnostic.trigger is Trigger.NONE else f"{condition([diagnostic.trigger]).lstrip()}, "
