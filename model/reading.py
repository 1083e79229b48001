"""How the guarantees read a call of the queue: who makes it, what it asks for, and what its result says.

The name of an operation means nothing here. The names of its parameters are those of the exercise:

- A call with a ticket, with an ``owner``, or with the name of a job's holder is a *worker's*.
- A call with an ``event`` is a *producer's*.
- Any other call is an *operator's*. It *names* a job if the id is among its arguments, so a sweeper names none.
"""

from collections.abc import Iterator, Sequence
from enum import Enum
from typing import Any

from .calls import Transition
from .worker import STATUSES, UNFINISHED, Audit, Job, Lease, State, ticket_of

KNOWN_PARAMETERS = {"event.id", "event.qty", "job_id", "now_ms", "ttl_ms", "delay_ms", "max_attempts", "note"}
"""With any further parameter, such as ``run_at``, the times of a new job may have been asked for in another way."""

TICKET_KEYS = set(Lease._fields)

# Jobs


def find_job(state: State, job_id: str) -> Job | None:
    for job in state.jobs:
        if job.id == job_id:
            return job
    return None


def is_held(job: Job, now_ms: int) -> bool:
    return job.lease_until is not None and now_ms < job.lease_until


def is_due(job: Job, now_ms: int) -> bool:
    """Return whether the backoff or the lease of an unfinished job has ended, and its deadline has not come."""
    return job.status in UNFINISHED and (job.lease_until or job.available_at) <= now_ms < job.deadline


# Who calls


def has_ticket(step: Transition, job: Job) -> bool:
    return any(ticket.id == job.id and ticket.token == job.token for ticket in step.tickets)


def is_by_holder(step: Transition, job: Job) -> bool:
    """Return whether the call has the newest ticket of the job or, like ``run_once``, takes a lease itself."""
    return has_ticket(step, job) or job.id in leased_ids(step.before, step.after)


def is_by_operator(step: Transition, job: Job) -> bool:
    is_by_worker = step.tickets or "owner" in step.call or (job.owner and job.owner in step.call.arguments)
    return not is_by_worker and "event.id" not in step.call


def is_named_by_operator(step: Transition, job: Job) -> bool:
    return is_by_operator(step, job) and job.id in step.call.values()


# What a call has done


def accepted_tickets(step: Transition) -> list[Lease]:
    """Return the tickets to which a change is owed.

    Of a list, those are the newest ticket of each job that has changed, or else any ticket for that job. If no job of
    the list has changed, the call has acted on some other row, and all tickets count.
    """
    if not step.changes_state:
        return []
    changed = [*(old for old, _ in step.jobs.updated), *step.jobs.removed]
    accepted = []
    for job in changed:
        of_job = [ticket for ticket in step.tickets if ticket.id == job.id]
        accepted += [ticket for ticket in of_job if ticket.token == job.token] or of_job
    return accepted or step.tickets


def is_new_lease(old: Job, new: Job) -> bool:
    """Return whether a call has leased the job, even if it has also ended that lease. A new token alone is no lease."""
    return new.token > old.token and (new.status == "leased" or new.attempts > old.attempts)


def leased_ids(before: State, after: State) -> list[str]:
    old_rows = {job.id: job for job in before.jobs}
    return [job.id for job in after.jobs if is_new_lease(old_rows.get(job.id, job), job)]


def written_leases(step: Transition) -> Iterator[Lease]:
    """Yield the ticket of each lease that the call has granted or changed."""
    for job in step.jobs.written:
        if ticket := ticket_of(job):
            old = find_job(step.before, job.id)
            if old is None or ticket != ticket_of(old):
                yield ticket


def begins_a_life(step: Transition, job: Job) -> bool:
    """Return whether the call has enqueued or redriven the job of this new row."""
    old = find_job(step.before, job.id)
    return old is None or (old.status == "dead" and job.status != "dead")


def added_audits(step: Transition) -> Sequence[Audit]:
    audits: Sequence[Audit] = step.after.redrives[len(step.before.redrives) :]
    return audits


# What a call asks for


def requested_values(step: Transition) -> Iterator[tuple[Job | Audit, str, Sequence[object]]]:
    """Yield each written row, a column of it that the arguments decide, and the values that they allow there."""
    for job in step.jobs.written:
        old = find_job(step.before, job.id)
        if old is None or begins_a_life(step, job):
            requested = _for_a_new_life(step)
        elif has_ticket(step, old):
            requested = _for_a_held_job(step, job)
        elif job.status == "leased" and job.token > old.token:
            requested = _for_a_new_lease(step, job)
        else:
            continue
        yield from ((job, column, allowed) for column, allowed in requested)
    for audit in added_audits(step):
        if step.times:
            yield audit, "at_ms", [step.now_ms]
        if "note" in step.call:
            yield audit, "note", [step.call.get("note")]


Requested = Iterator[tuple[str, Sequence[object]]]


def _for_a_new_life(step: Transition) -> Requested:
    for column in ("max_attempts", *Job._fields[Job._fields.index("reason") + 1 :]):  # also any added column
        if (value := step.call.get(column)) is not None:
            yield column, [value]
    if step.operation.positions.keys() <= KNOWN_PARAMETERS and step.times:
        due_ms = step.now_ms + (step.call.get("delay_ms") or 0)
        yield "status", ["pending"]
        yield "available_at", [due_ms]
        if ttl_ms := step.call.get("ttl_ms"):
            yield "deadline", [step.now_ms + ttl_ms, due_ms + ttl_ms]


def _for_a_new_lease(step: Transition, job: Job) -> Requested:
    if owner := step.call.get("owner"):
        yield "owner", [owner]
    if lease_ms := step.call.get("lease_ms"):
        yield "lease_until", [min(step.now_ms + lease_ms, job.deadline)]


def _for_a_held_job(step: Transition, job: Job) -> Requested:
    delay_ms = step.call.get("delay_ms")
    if job.status == "pending" and delay_ms is not None:
        yield "available_at", [step.now_ms + delay_ms]
    match step.call.get("outcome"):
        case "ok":
            yield "status", ["done"]
        case "permanent":
            yield "status", ["dead"]
        case "retry" if job.attempts < job.max_attempts and job.available_at < job.deadline:
            yield "status", ["pending", "dead"]  # whether it may die is a matter of its reason
        case "retry":
            yield "status", ["dead"]


# What a result says


def is_refusal(result: object) -> bool:
    """Return whether the result is an error, or False, None, 0 or empty."""
    return not result or isinstance(result, Enum)


def told(result: object) -> str:
    return f"raises {result.value}" if isinstance(result, Enum) else f"returns {result!r}"


def tickets_in(result: Any) -> list[Lease]:
    """Return the ticket that a call returns, or those of a list."""
    if isinstance(result, list):
        return [ticket for item in result for ticket in tickets_in(item)]
    return [Lease(**result)] if isinstance(result, dict) and result.keys() == TICKET_KEYS else []


def reported_statuses(step: Transition) -> Iterator[tuple[str, str]]:
    """Yield the id of each job whose status the call returns, and that status."""
    ids = [ticket.id for ticket in step.tickets] or [step.call.get("job_id")]
    results: list[Any] = step.result if isinstance(step.result, list) else [step.result]
    for position, result in enumerate(results):
        if isinstance(result, dict) and result.get("status") in STATUSES and "id" in result:
            yield result["id"], result["status"]
        elif result in STATUSES and len(results) == len(ids) and ids[position]:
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
    return numbers | {job.lease_until for job in step.after.jobs if has_ticket(step, job)}
