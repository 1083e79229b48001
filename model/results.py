"""What the result of a call of the queue says. An operation may return tickets, statuses, a count, or lists of them."""

from collections.abc import Iterator
from enum import Enum
from typing import Any

from .transitions import Transition, find_job
from .worker import STATUSES, Lease

TICKET_KEYS = set(Lease._fields)


def is_refusal(result: object) -> bool:
    """Return whether the result is an error, or False, None, 0 or empty."""
    return not result or isinstance(result, Enum)


def told(result: object) -> str:
    return f"raises {result.value}" if isinstance(result, Enum) else f"returns {result!r}"


def tickets_in(result: Any) -> list[Lease]:
    """Return the ticket that a call returns, or those of a list. A ticket may have more keys, such as a payload."""
    if isinstance(result, list):
        return [ticket for item in result for ticket in tickets_in(item)]
    if isinstance(result, dict) and result.keys() >= TICKET_KEYS:
        return [Lease._make(result[key] for key in Lease._fields)]
    return []


def reported_statuses(step: Transition) -> Iterator[tuple[str, str]]:
    """Yield the id of each job whose status the call returns, and that status."""
    ids = [ticket.id for ticket in step.tickets] or step.named_ids()
    results: list[Any] = step.result if isinstance(step.result, list) else [step.result]
    for position, result in enumerate(results):
        if isinstance(result, dict) and result.get("status") in STATUSES and "id" in result:
            yield result["id"], result["status"]
        elif result in STATUSES and len(results) == len(ids):
            yield ids[position], result


def reported_number(result: object) -> int | None:
    """Return the number that a call returns or, for a list such as ``[True, False]``, how many items are successes."""
    if isinstance(result, list):
        return sum(item is True or item in STATUSES for item in result)
    return result if isinstance(result, int) else None


def true_numbers(step: Transition) -> set[object]:
    """Return how many jobs the call has changed, in all and by their new status, and the values that it has set."""
    statuses = [job.status for job in step.jobs.written]
    numbers: set[object] = {len(statuses) + len(step.jobs.removed), *map(statuses.count, statuses)}
    for job in step.jobs.written:
        old = find_job(step.before, job.id)
        numbers |= {value for column, value in enumerate(job) if old is None or value != old[column]}
    # A heartbeat that returns the end of the lease may have set the same one again.
    return numbers | {job.lease_until for job in step.after.jobs if step.has_ticket(job)}
