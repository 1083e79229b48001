"""Explains how the recovery in ``open`` has taken work away from a process that is still running."""

from dataclasses import replace

from fencepost.base.call_sites import CallSite
from fencepost.base.text import shorten
from fencepost.findings.diagnostics import Diagnostic, Entry, Role
from fencepost.findings.kinds import Kind, Trigger
from fencepost.findings.locations import location_of
from fencepost.gate.diagnosis.counterfactuals import Counterfactuals
from fencepost.gate.diagnosis.differences import difference_of
from fencepost.gate.diagnosis.evidence import TrialEvidence
from fencepost.gate.diagnosis.phrases import outcome
from fencepost.gate.diagnosis.timelines import TEXT_WIDTH
from fencepost.gate.target.target import Target

RECOVERY_MESSAGE = "open() takes unfinished work away from a process that is still running"
RECOVERY_HELP = (
    "recover only the jobs whose lease has expired;"
    " if only one process uses the storage at a time, set ALONE = True in the check file"
)


def diagnose_second_open(evidence: TrialEvidence, counterfactuals: Counterfactuals, target: Target) -> Diagnostic:
    timeline = []
    for operation in evidence.violation.operations:
        if operation.client:
            timeline.append(Entry(Role.FAULT, f"open() changes {target.recovered_parts[0]}", operation.client))
        timeline.append(Entry(Role.CALL, str(operation.call), operation.client))
        if operation.result is not None:
            timeline.append(Entry(Role.RESULT, shorten(" ".join(outcome(operation)), TEXT_WIDTH), operation.client))
    difference = difference_of(evidence, counterfactuals)
    code = getattr(target.module.open, "__code__", None)
    return Diagnostic(
        kind=Kind.EARLY_RECOVERY,
        trigger=Trigger.SECOND_OPEN,
        message=RECOVERY_MESSAGE,
        location=location_of(CallSite(code.co_filename, code.co_firstlineno, code.co_qualname)) if code else None,
        actors=evidence.actors,
        timeline=timeline,
        difference=replace(difference, reference="an open handle gives") if difference else None,
        help=RECOVERY_HELP,
    )
