"""Decides the verdict on a run from the outcomes of its checks.

Passing checks prove little if the file has a blind spot: a driver whose statements Fencepost cannot intercept, or an
operation that writes but never met a fault or a concurrent call. ``decide`` does not look for blind spots. Its callers
first call ``explain_blind_spots`` and record the explanation as an ``ERROR`` outcome, which rules out ``valid``.
"""

from collections.abc import Sequence

from fencepost.gate.report import messages
from fencepost.gate.report.outcomes import Outcome
from fencepost.gate.results import Result, Status, Verdict


def decide(outcomes: Sequence[Outcome], *, is_finished: bool, strict: bool) -> Verdict:
    """Return the verdict on a run.

    One failure makes the run ``INVALID``, and with ``strict``, so does one warning. Otherwise the verdict is
    ``UNKNOWN`` if a check had an error, if the run is unfinished, or if no check tried anything. Any other run is
    ``VALID``.
    """
    statuses = {outcome.result.status for outcome in outcomes}
    if Status.FAILED in statuses or (strict and Status.WARNING in statuses):
        return Verdict.INVALID
    if Status.ERROR in statuses or not is_finished:
        return Verdict.UNKNOWN
    # A check that stops at a warning may not have counted anything yet, but it clearly tried something.
    if Status.WARNING in statuses or any(outcome.result.stats.tried_anything for outcome in outcomes):
        return Verdict.VALID
    # A check that stops at an accepted finding may have counted nothing. Its row says that not all was tried.
    return Verdict.VALID if any(outcome.is_accepted for outcome in outcomes) else Verdict.UNKNOWN


def explain_blind_spots(outcomes: Sequence[Outcome]) -> str | None:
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
    return None


def _untested_writers(results: Sequence[Result]) -> list[str]:
    """Return each operation that is the ``writer`` of some result, but met no fault or concurrent call in any check."""
    writers = {result.writer for result in results if result.writer}
    for result in results:
        writers.difference_update(result.disturbed)
        # A known failure or a warning shows that the check was effective, so its writer is not a blind spot.
        if result.writer and result.status.is_problem:
            writers.discard(result.writer)
    return sorted(writers)


def _explain_untested(writer: str, outcomes: Sequence[Outcome]) -> str:
    reasons = {
        f"{outcome.check.technique}: {_why_nothing_was_injected(outcome.result)}"
        for outcome in outcomes
        if outcome.result.writer == writer
    }
    return f"{writer}() writes, but was never tested with a fault or a concurrent call ({'; '.join(sorted(reasons))})"


def _why_nothing_was_injected(result: Result) -> str:
    if result.status is Status.TIMED_OUT:
        return "timed out"
    if result.status is Status.SKIPPED:
        return result.message
    return "no statement or file access was intercepted"
