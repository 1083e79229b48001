"""Turns a ``Violation`` into the ``Result`` that the user sees. This runs in the process of the check."""

import inspect
from collections.abc import Sequence

from fencepost.diagnosis.changed_results import ChangedResults
from fencepost.diagnosis.diagnose import diagnose
from fencepost.model.linearizability import final_states
from fencepost.reproducer.writer import ReproducerWriter
from fencepost.results import Check, Citation, Finding, Result, Status
from fencepost.target.target import Target
from fencepost.timeline import TimelineStep
from fencepost.violations import AcrossVersions, Clause, FirstOpens, Force, Layout, Listing, OpenOnly, Violation


def writer_for(target: Target) -> ReproducerWriter:
    dialect = target.storage.dialect()
    return ReproducerWriter(target.module, dialect, is_inferred=target.is_inferred, close_style=target.close_style)


def result_of_violation(violation: Violation, target: Target, check: Check, *, without_fault: bool = False) -> Result:
    """Return the result of a check that found this violation. It is a warning if only recommendations are violated."""
    clauses = (
        violation.clauses or target.clauses_on(check.technique) or target.clauses_on(violation.topic or check.part)
    )
    is_only_recommended = bool(clauses) and all(clause.force is Force.ADVICE for clause in clauses)
    status = Status.WARNING if is_only_recommended and not violation.is_mandatory else Status.FAILED
    diagnostic = diagnose(violation, target)
    changed_results = ChangedResults(violation.recorded_results)
    steps = [changed_results.restore_step(step) for step in violation.steps]
    finding = Finding(
        diagnostic=diagnostic,
        clauses=citations(clauses),
        state=list(violation.state),
        files=dict(violation.files),
        without_fault=without_fault,
        variants=_variants_that_allow(violation, target),
        followed_variant=check.variants[-1] if check.variants else None,
    )
    return Result(status, diagnostic.message, _reproducer(violation, steps, target), finding)


def citations(clauses: Sequence[Clause]) -> list[Citation]:
    return [Citation(clause.sentence, clause.source) for clause in clauses]


def _variants_that_allow(violation: Violation, target: Target) -> list[str]:
    if violation.history is None:
        return []
    return [repr(variant) for variant in target.model.variants if final_states(variant, violation.history)]


def _reproducer(violation: Violation, steps: Sequence[TimelineStep], target: Target) -> list[str]:
    writer = writer_for(target)
    epilogue = _observation_lines(violation, target)
    match violation.layout:
        case None:
            return writer.program(steps, epilogue=epilogue, prints=True)
        case AcrossVersions(versions):
            return writer.program_for_versions(versions, steps, epilogue=epilogue, prints=True)
        case OpenOnly(clients):
            return writer.program([], clients=clients)
        case FirstOpens(first, second):
            return writer.program_for_first_opens(first, second)
        case Listing(lines):
            return list(lines)


def _observation_lines(violation: Violation, target: Target) -> list[str]:
    """Return the call of ``observe`` that shows the wrong state, if the check file has a function to paste."""
    observe = getattr(target.module, "observe", None)
    if not violation.observation or not inspect.isfunction(observe) or observe.__name__ != "observe":
        return []
    call = f"observe({target.storage.dialect().address!r})"
    if target.is_coroutine("observe"):
        call = f"asyncio.run({call})"
    return [f"{call}  # {violation.observation}"]


def reproducer_so_far(steps: Sequence[TimelineStep], layout: Layout | None, target: Target) -> list[str]:
    """Return a reproducer for these steps, which end in a hanging call."""
    writer = writer_for(target)
    if isinstance(layout, AcrossVersions):
        return writer.program_for_versions(layout.versions, steps)
    return writer.program(steps)
