"""Weighs the outcomes of checks, and finds the gaps that they leave. ``fencepost.base.verdicts`` has the rule."""

from collections.abc import Sequence

from fencepost.base.verdicts import Verdict, Weight, verdict_of
from fencepost.gate.report import messages
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.results import Result, Status
from fencepost.gate.stats import SCENARIOS

_WEIGHTS = {
    Status.PASSED: Weight.ADVICE,
    Status.SKIPPED: Weight.ADVICE,  # no machine and no target allows every technique; the verdict line names it
    Status.WARNING: Weight.ADVICE,
    Status.KNOWN: Weight.ADVICE,
    Status.ERROR: Weight.GAP,
    Status.FAILED: Weight.BREACH,
}
_STRICT_WEIGHTS = _WEIGHTS | {Status.WARNING: Weight.BREACH}


def _weight_of(status: Status, *, strict: bool) -> Weight:
    return (_STRICT_WEIGHTS if strict else _WEIGHTS)[status]


def passes(status: Status, *, strict: bool) -> bool:
    """Return whether a check with this status counts as passed, in every report."""
    return _weight_of(status, strict=strict) is Weight.ADVICE


def decide(outcomes: Sequence[CheckOutcome], *, is_finished: bool, strict: bool, gaps: Sequence[str] = ()) -> Verdict:
    """Return the verdict on a run. It is ``VALID`` only if the run finished, and tested each file without a gap.

    ``gaps`` are those that do not follow from the outcomes.
    """
    weights = [_weight_of(outcome.result.status, strict=strict) for outcome in outcomes]
    weights += [Weight.GAP for _ in (*gaps, *gaps_in(outcomes, is_finished=is_finished))]
    if not (is_finished and outcomes) or _untested_files(outcomes):
        weights.append(Weight.GAP)
    return verdict_of(weights)


def explain_unknown(outcomes: Sequence[CheckOutcome]) -> list[str]:
    """Return the reasons why a finished run is ``UNKNOWN``. There are none if a check has reported its own."""
    if not outcomes:
        return [messages.NO_CHECK_SELECTED]
    if any(outcome.result.failed for outcome in outcomes):
        return []
    if not any(map(_has_tested, outcomes)):
        return [messages.NOTHING_TESTED]
    return [f"{file}: {messages.NOTHING_TESTED}" for file in _untested_files(outcomes)]


def _untested_files(outcomes: Sequence[CheckOutcome]) -> list[str]:
    tested = {outcome.file for outcome in outcomes if _has_tested(outcome)}
    return sorted({outcome.file for outcome in outcomes} - tested)


def _has_tested(outcome: CheckOutcome) -> bool:
    if outcome.check.is_search:  # it only counts the search of a queue, whose breaches other checks report
        return False
    # A check that stops at a finding may not have counted anything yet.
    return outcome.result.stats.tried_anything or outcome.result.status in (Status.WARNING, Status.KNOWN)


# Gaps


def gaps_in(outcomes: Sequence[CheckOutcome], *, is_finished: bool) -> list[str]:
    """Return a line for each thing that the run knows it has not checked.

    A check reports some gaps itself. Others show only once all checks of a file have run to their end.
    """
    gaps = []
    for file in dict.fromkeys(outcome.file for outcome in outcomes):
        of_file = [outcome for outcome in outcomes if outcome.file == file]
        results = [outcome.result for outcome in of_file]
        gaps += [gap for result in results for gap in result.gaps]
        if drivers := {driver for result in results for driver in result.unseen_drivers}:
            supported = "use sqlite3, psycopg, psycopg2, asyncpg, pg8000, or a Redis client written in Python"
            gaps.append(f"{file}: {messages.unseen_drivers(sorted(drivers))}; {supported}")
        elif is_finished and not any(result.failed for result in results):
            gaps += [f"{file}: {_explain_untested(writer, of_file)}" for writer in _untested_writers(results)]
            gaps += [messages.unreached_operation(file, operation) for operation in _unreached_operations(of_file)]
    return list(dict.fromkeys(gaps))


def _unreached_operations(outcomes: Sequence[CheckOutcome]) -> list[str]:
    """Return each operation for which a check has found no scenario, and no other check of the file has had one."""
    operations = {outcome.check.part for outcome in outcomes if outcome.result.is_unreached}
    for outcome in outcomes:
        operations.difference_update(outcome.result.disturbed)
        if outcome.result.stats[SCENARIOS]:
            operations.discard(outcome.check.part)
    return sorted(operations)


def _untested_writers(results: Sequence[Result]) -> list[str]:
    """Return each operation that is the ``writer`` of some result, but met no fault or concurrent call in any check."""
    writers = {result.writer for result in results if result.writer}
    for result in results:
        writers.difference_update(result.disturbed)
        # A known failure or a warning shows that the check was effective, so its writer is not a gap.
        if result.writer and result.status.is_problem:
            writers.discard(result.writer)
    return sorted(writers)


def _explain_untested(writer: str, outcomes: Sequence[CheckOutcome]) -> str:
    reasons = {
        f"{outcome.check.technique}: {_why_nothing_was_injected(outcome.result)}"
        for outcome in outcomes
        if outcome.result.writer == writer
    }
    return f"{writer}() writes, but was never tested with a fault or a concurrent call ({'; '.join(sorted(reasons))})"


def _why_nothing_was_injected(result: Result) -> str:
    if result.status is Status.SKIPPED:
        return result.message
    return "no statement or file access was intercepted"
