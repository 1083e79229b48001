"""Decides the verdict on a run from the outcomes of its checks.

Passing checks prove little if the file has a blind spot: a driver whose statements Fencepost cannot intercept, or an
operation that writes but never met a fault or a concurrent call. With ``--strict``, an operation that no scenario
reaches is one, too. ``decide`` does not look for blind spots. Its callers first call ``explain_blind_spots`` and
record the explanation as an ``ERROR`` outcome, which rules out ``valid``.
"""

from collections.abc import Sequence

from fencepost.base.verdicts import Verdict
from fencepost.gate.report import messages
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.results import Result, Status
from fencepost.gate.stats import SCENARIOS

_VERDICTS = {
    Status.PASSED: Verdict.VALID,
    Status.SKIPPED: Verdict.VALID,  # no machine and no target allows every technique; the verdict names the gap
    Status.WARNING: Verdict.VALID,
    Status.KNOWN: Verdict.VALID,
    Status.ERROR: Verdict.UNKNOWN,
    Status.FAILED: Verdict.INVALID,
}
_STRICT_VERDICTS = _VERDICTS | {Status.WARNING: Verdict.INVALID}


def best_verdict(status: Status, *, strict: bool) -> Verdict:
    """Return the best verdict that a run can have if one of its checks ends with this status."""
    return (_STRICT_VERDICTS if strict else _VERDICTS)[status]


def passes(status: Status, *, strict: bool) -> bool:
    """Return whether a check with this status counts as passed, in every report."""
    return best_verdict(status, strict=strict) is Verdict.VALID


def decide(outcomes: Sequence[CheckOutcome], *, is_finished: bool, strict: bool) -> Verdict:
    """Return the verdict on a run. It is ``VALID`` only if the run finished, and tested and passed each file."""
    verdicts = {best_verdict(outcome.result.status, strict=strict) for outcome in outcomes}
    if Verdict.INVALID in verdicts:
        return Verdict.INVALID
    if verdicts != {Verdict.VALID} or not is_finished or _untested_files(outcomes):
        return Verdict.UNKNOWN
    return Verdict.VALID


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
    # A check that stops at a finding may not have counted anything yet.
    return outcome.result.stats.tried_anything or outcome.result.status in (Status.WARNING, Status.KNOWN)


def explain_blind_spots(outcomes: Sequence[CheckOutcome], *, strict: bool = False) -> str | None:
    """Explain why a file cannot be called valid although none of its checks failed.

    Return None if the file has no blind spot, or if a check did fail. All outcomes must belong to the same file.
    """
    results = [outcome.result for outcome in outcomes]
    if not results or any(result.failed for result in results):
        return None
    file = outcomes[0].file
    if drivers := {driver for result in results for driver in result.unseen_drivers}:
        supported = "use sqlite3, psycopg, psycopg2, asyncpg, pg8000, or a Redis client written in Python"
        return f"{file}: {messages.unseen_drivers(sorted(drivers))}; {supported}"
    if writers := _untested_writers(results):
        return "; ".join(f"{file}: {_explain_untested(writer, outcomes)}" for writer in writers)
    if strict and (operations := unreached_operations(outcomes)):
        return f"{file}: --strict requires a scenario for {', '.join(f'{name}()' for name in operations)}"
    return None


def unreached_operations(outcomes: Sequence[CheckOutcome]) -> list[str]:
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
        # A known failure or a warning shows that the check was effective, so its writer is not a blind spot.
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
