"""What an argument asks its call to store. An ``Argument`` declares that with ``sets``, and a guarantee checks it.

Most arguments are stored as they are, or encoded: ``stored_in("payload", json.dumps)``. A duration or an outcome needs
a rule. Each rule here returns the values that it allows in its column, or none if it does not concern the row.
"""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from .worker import RETRY_BASE_MS, RETRY_CAP_MS, Job, retry_delay


class Write(NamedTuple):
    """A row that a call has written, and the value of one of its arguments."""

    value: Any
    times: Sequence[int]
    """What the clock has read during the call. ``run_once`` reads it before its claim, and again before its finish."""
    old: Any
    """None if the row is new."""
    new: Any
    has_ticket: bool = False
    """Whether the call has the newest ticket of this job."""
    is_subject: bool = True
    """False for a job that is written only on the side, as when a claim quarantines it."""


class Sets(NamedTuple):
    """A column of ``jobs`` or ``redrives``, and the rule for its value."""

    column: str
    allowed: Callable[[Write], Sequence[object]]


def stored_in(column: str, encode: Callable[[Any], object] = lambda value: value) -> Sets:
    """Declare that the column gets the argument. None may also mean "not given", and leave the column as it is."""

    def allowed(write: Write) -> list[object]:
        if not write.is_subject:
            return []
        if write.value is None:
            return [encode(None), getattr(write.old, column, None)]
        return [encode(write.value)]

    return Sets(column, allowed)


def begins_a_life(old: Job | None, new: Job) -> bool:
    """Return whether the job has been enqueued or redriven."""
    return old is None or (old.status == "dead" and new.status != "dead")


def _holder(write: Write) -> list[str]:
    return [write.value] if write.new.status == "leased" else []


def _end_of_lease(write: Write) -> list[int]:
    """A new lease counts from now. An extension may instead count from the old end, or refuse to move that back."""
    if write.new.status != "leased":
        return []
    ends = [write.times[0] + write.value]
    if write.has_ticket and write.old.lease_until:
        ends += [write.old.lease_until + write.value, max(ends[0], write.old.lease_until)]
    return [min(end, write.new.deadline) for end in ends]


def _deadline(write: Write) -> list[int]:
    """A life counts from now, or from the end of its delay. More time for a live job may count from its deadline."""
    if not write.is_subject:
        return []
    other_start = write.new.available_at if begins_a_life(write.old, write.new) else write.old.deadline
    return [write.times[0] + write.value, other_start + write.value]


def _end_of_delay(write: Write) -> list[int]:
    return [write.times[0] + write.value] if write.new.status == "pending" else []


def _end_of_backoff(write: Write) -> list[int]:
    if write.new.status != "pending":
        return []
    return [write.times[-1] + retry_delay(write.new.attempts, RETRY_BASE_MS, RETRY_CAP_MS, write.value)]


def _status(write: Write) -> list[str]:
    """Whether a retry may end the job is a matter of its reason, which another guarantee checks."""
    if not write.has_ticket:
        return []
    if write.value == "ok":
        return ["done"]
    job = write.new
    if write.value == "retry" and job.attempts < job.max_attempts and job.available_at < job.deadline:
        return ["pending", "dead"]
    return ["dead"]


HOLDER = Sets("owner", _holder)
END_OF_LEASE = Sets("lease_until", _end_of_lease)
DEADLINE = Sets("deadline", _deadline)
END_OF_DELAY = Sets("available_at", _end_of_delay)
END_OF_BACKOFF = Sets("available_at", _end_of_backoff)
STATUS = Sets("status", _status)
