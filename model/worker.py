"""The reference model of the lease queue in ``worker.py``.

It is written from the contract (``docs/contracts/worker.md``), not from an implementation, and covers well-formed
arguments only. All times are integer milliseconds that the caller provides.
"""

import math
from bisect import bisect_left
from enum import Enum
from typing import Any, NamedTuple

# The backoff that the contract prescribes for run_once.
RETRY_BASE_MS = 100
RETRY_CAP_MS = 1000

STATUSES = ("leased", "pending", "dead", "done")
UNFINISHED = ("pending", "leased")
"""The statuses of a job that has not ended."""


class Job(NamedTuple):
    """A row of the table ``jobs``."""

    seq: int
    id: str
    qty: int
    status: str
    attempts: int
    max_attempts: int
    token: int
    available_at: int
    deadline: int
    owner: str | None = None
    lease_until: int | None = None
    reason: str | None = None


class Audit(NamedTuple):
    """A row of the table ``redrives``."""

    seq: int
    id: str
    token: int
    at_ms: int
    note: str


class State(NamedTuple):
    """The rows of both tables, ordered by ``seq``. ``State()`` is a new queue."""

    jobs: tuple[Job, ...] = ()
    redrives: tuple[Audit, ...] = ()


class Lease(NamedTuple):
    """The ticket that ``claim`` returns and ``finish`` requires."""

    id: str
    qty: int
    owner: str
    token: int
    attempt: int
    lease_until: int


class Error(Enum):
    """The result of a call that raises. The value is the name of the exception class."""

    CONFLICT = "Conflict"
    BAD_ACK = "BadAck"
    VALUE_ERROR = "ValueError"
    KEY_ERROR = "KeyError"  # stands for any unexpected exception from ``send``


# Operations


def enqueue(
    state: State, job_id: str, qty: int, now_ms: int, ttl_ms: int, max_attempts: int
) -> tuple[State, bool | Error]:
    """Add a pending job. A known id changes nothing, and is a conflict if the quantity differs."""
    for job in state.jobs:
        if job.id == job_id:
            return state, (False if job.qty == qty else Error.CONFLICT)
    job = Job(
        seq=len(state.jobs) + 1,
        id=job_id,
        qty=qty,
        status="pending",
        attempts=0,
        max_attempts=max_attempts,
        token=0,
        available_at=now_ms,
        deadline=now_ms + ttl_ms,
    )
    return state._replace(jobs=(*state.jobs, job)), True


def claim(state: State, owner: str, now_ms: int, lease_ms: int) -> tuple[State, Lease | None]:
    """Quarantine the jobs that are out of time or attempts, then lease the first job that is due."""
    state = _quarantine(state, now_ms)
    for job in state.jobs:
        is_due = job.status == "pending" and job.available_at <= now_ms
        if is_due or _lease_has_expired(job, now_ms):
            lease_until = min(now_ms + lease_ms, job.deadline)
            ticket = Lease(job.id, job.qty, owner, job.token + 1, job.attempts + 1, lease_until)
            leased = job._replace(
                status="leased",
                attempts=ticket.attempt,
                token=ticket.token,
                owner=owner,
                lease_until=lease_until,
                reason=None,
            )
            return _update(state, leased), ticket
    return state, None


def finish(state: State, ticket: Lease, outcome: str, now_ms: int, delay_ms: int) -> tuple[State, str | bool]:
    """Record the outcome of a job and return its new status, or False if the ticket is stale."""
    for job in state.jobs:
        if ticket == ticket_of(job) and now_ms < min(ticket.lease_until, job.deadline):
            status, reason = _status_and_reason(job, outcome, now_ms + delay_ms)
            available_at = now_ms + delay_ms if status == "pending" else now_ms
            settled = job._replace(
                status=status, available_at=available_at, owner=None, lease_until=None, reason=reason
            )
            return _update(state, settled), status
    return state, False


def redrive(state: State, job_id: str, now_ms: int, ttl_ms: int, note: str) -> tuple[State, bool | Error]:
    """Give a dead job new attempts and a new deadline, and add an audit row. The token is not reset."""
    for job in state.jobs:
        if job.id == job_id and job.status == "dead":
            audit = Audit(len(state.redrives) + 1, job.id, job.token, now_ms, note)
            revived = job._replace(
                status="pending", attempts=0, available_at=now_ms, deadline=now_ms + ttl_ms, reason=None
            )
            return _update(state, revived)._replace(redrives=(*state.redrives, audit)), True
    return state, Error.VALUE_ERROR


def run_once(
    state: State, owner: str, claim_ms: int, response: object, finish_ms: int, jitter: float, lease_ms: int
) -> tuple[State, dict[str, object] | Error | None]:
    """Claim a job, send it and finish it. After an error the job stays leased.

    The clock reads ``claim_ms`` and then ``finish_ms``. ``response`` is what ``send`` returns or, if it is a string,
    the name of the exception that ``send`` raises.
    """
    state, ticket = claim(state, owner, claim_ms, lease_ms)
    if ticket is None:
        return state, None
    return send_and_finish(state, ticket, claim_ms, response, finish_ms, jitter)


def claim_of_a_run(
    state: State,
    owner: str,
    claim_ms: int,
    _response: object,
    _finish_ms: int,
    _jitter: float,
    lease_ms: int,
    *_: object,
) -> State:
    """Return the state after the first transaction of ``run_once``."""
    return claim(state, owner, claim_ms, lease_ms)[0]


def send_and_finish(
    state: State, ticket: Lease, claim_ms: int, response: object, finish_ms: int, jitter: float
) -> tuple[State, dict[str, object] | Error]:
    """Do what ``run_once`` does after its claim. Other calls may come between the two."""
    delay_ms = 0
    if response is True:
        outcome = "ok"
    elif response == "Retryable":
        outcome = "retry"
        delay_ms = retry_delay(ticket.attempt, RETRY_BASE_MS, RETRY_CAP_MS, jitter)
    elif response == "Permanent":
        outcome = "permanent"
    elif response == "KeyError":
        return state, Error.KEY_ERROR
    else:
        return state, Error.BAD_ACK

    if finish_ms < claim_ms:
        return state, Error.VALUE_ERROR
    state, status = finish(state, ticket, outcome, finish_ms, delay_ms)
    return state, {"id": ticket.id, "token": ticket.token, "status": status or "stale"}


def retry_delay(attempt: int, base_ms: int, cap_ms: int, jitter: float) -> int:
    """Return the backoff: doubled with every attempt, capped, scaled by ``jitter`` and rounded down."""
    doubled: int = base_ms * 2 ** (attempt - 1)
    return math.floor(min(cap_ms, doubled) * jitter)


def edit(state: State, change: tuple[str, str, Any]) -> tuple[State, None]:
    """Set a column of a job, as an operator can with SQL. The contract also covers rows that no call leaves."""
    job_id, column, value = change
    jobs = [job._replace(**{column: value}) if job.id == job_id else job for job in state.jobs]
    return state._replace(jobs=tuple(jobs)), None


def migrated(state: State) -> State:
    """Return what ``open_queue`` makes of an old file. Any column or table that the file lacks has its default here."""
    return state


def ticket_of(job: Job) -> Lease | None:
    """Return the ticket of the job's lease, which may have expired, or None if the job is not leased."""
    if job.owner is None or job.lease_until is None:
        return None
    return Lease(job.id, job.qty, job.owner, job.token, job.attempts, job.lease_until)


def seen_at(hook: str, before: State, after: State) -> State:
    """Return the rows that a call's own connection sees at a prescribed hook. The audit row is written first."""
    if hook == "after-audit":
        return before._replace(redrives=after.redrives)
    return after


def _quarantine(state: State, now_ms: int) -> State:
    """Mark as dead every job that has no valid lease and is out of time or attempts."""
    for job in state.jobs:
        is_free = job.status == "pending" or _lease_has_expired(job, now_ms)
        is_late = job.deadline <= now_ms
        if is_free and (is_late or job.attempts >= job.max_attempts):
            reason = "deadline" if is_late else "exhausted"
            state = _update(state, job._replace(status="dead", owner=None, lease_until=None, reason=reason))
    return state


def _lease_has_expired(job: Job, now_ms: int) -> bool:
    return job.lease_until is not None and job.lease_until <= now_ms


def _status_and_reason(job: Job, outcome: str, retry_at: int) -> tuple[str, str | None]:
    if outcome == "ok":
        return "done", None
    if outcome == "permanent":
        return "dead", "permanent"
    if job.attempts >= job.max_attempts:
        return "dead", "exhausted"
    if retry_at >= job.deadline:
        return "dead", "deadline"
    return "pending", "retry"


def _update(state: State, changed: Job) -> State:
    index = bisect_left(state.jobs, changed.seq, key=lambda job: job.seq)
    return state._replace(jobs=(*state.jobs[:index], changed, *state.jobs[index + 1 :]))
