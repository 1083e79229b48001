"""Decides the verdict on a run from the outcomes of its checks."""

from collections.abc import Sequence

from fencepost.report import messages
from fencepost.report.outcomes import Outcome
from fencepost.results import Result, Status, Verdict


def decide(outcomes: Sequence[Outcome], *, is_finished: bool, strict: bool) -> Verdict:
    """Return the verdict. One failure makes a run invalid, but only a run that has finished all its checks is valid."""
    statuses = {outcome.result.status for outcome in outcomes}
    if Status.FAILED in statuses or (strict and Status.WARNING in statuses):
        return Verdict.INVALID
    if Status.ERROR in statuses or not is_finished:
        return Verdict.UNKNOWN
    # A check that stops at a warning may not have counted anything yet, but it has clearly tried something.
    if Status.WARNING in statuses or any(outcome.result.stats.tried_anything for outcome in outcomes):
        return Verdict.VALID
    return Verdict.UNKNOWN


def blind_spots(outcomes: Sequence[Outcome]) -> str:
    """Explain why a file cannot be called valid although none of its checks failed. Empty if it can.

    All outcomes must be of the same file.
    """
    results = [outcome.result for outcome in outcomes]
    if not results or any(result.failed for result in results):
        return ""
    file = outcomes[0].file
    if drivers := {driver for result in results for driver in result.unseen_drivers}:
        supported = "It sees sqlite3, psycopg 3, asyncpg, and Redis clients in Python"
        return f"{file}: {messages.unseen_drivers(sorted(drivers))}. {supported}"
    return "; ".join(f"{file}: {_explain_undisturbed(writer, outcomes)}" for writer in _undisturbed_writers(results))


def _undisturbed_writers(results: Sequence[Result]) -> list[str]:
    """Return the operations that write and that checks were meant to disturb, but that no check did disturb."""
    writers = {result.writer for result in results if result.writer}
    for result in results:
        writers.difference_update(result.disturbed)
        if not result.status.found_nothing:  # a known failure or a warning shows that the check got at the writer
            writers.discard(result.writer)
    return sorted(writers)


def _explain_undisturbed(writer: str, outcomes: Sequence[Outcome]) -> str:
    reasons = {
        f"{outcome.check.technique}: {_why_nothing_was_injected(outcome.result)}"
        for outcome in outcomes
        if outcome.result.writer == writer
    }
    return f"{writer} writes, but no check injected a fault or a rival into it ({', '.join(sorted(reasons))})"


def _why_nothing_was_injected(result: Result) -> str:
    if result.status is Status.TIMED_OUT:
        return "timed out"
    if result.status is Status.SKIPPED:
        return result.message
    return "no statement or file access was seen"
