"""The calls of which measurements, searches and drains are made.

A worker has one job at a time, so it has one ticket: t1 is whatever worker 1 has claimed last. A worker that never
presents its ticket is dead, and makes no further call. Client 0 is no worker. It puts the jobs, and sweeps.
"""

from collections.abc import Iterable

from fencepost.model.base import WAIT, Call, Ticket

Calls = tuple[Call, ...]

JOB_NAMES = ("a", "b")
PLAIN_JOB = "c"
"""A job that is put with the usual values, while the others get another one."""
PRODUCER = 0
FIRST_DRAIN_TICKET = 2000  # above those of the workers, and of the rivals in a race
DAY_S = 86_400


def put(job: str) -> Call:
    return Call("put", (job,))


def claim(ticket: Ticket) -> Call:
    return Call("claim", ticket=ticket)


def ack(ticket: Ticket) -> Call:
    return Call("ack", (ticket,))


def wait(seconds: float) -> Call:
    return Call(WAIT, (seconds,))


SWEEP = Call("sweep")
POLL = claim(Ticket(0))
"""In a recipe, a claim by whichever worker is free. In some queues, it does the work of a sweep."""


def claimed_by(ticket: Ticket, calls: Iterable[Call]) -> Calls:
    """Let the worker of a ticket make the claims among these calls."""
    return tuple(call if call.ticket is None else claim(ticket) for call in calls)


def presented_ticket(call: Call) -> Ticket | None:
    return next((argument for argument in call.arguments if isinstance(argument, Ticket)), None)


def without_step(todo: Calls, call: Call) -> Calls:
    """Return the calls that remain to be made after this one. A longer wait counts for a shorter one."""
    if todo and todo[0].function == call.function and todo[0].arguments <= call.arguments:
        return todo[1:]
    return todo


def seconds_in(calls: Iterable[Call]) -> float:
    return sum(float(call.arguments[0]) for call in calls if call.function == WAIT)


def rounded(seconds: float) -> float:
    """Return a duration that reads well: 40 for 40.2, and 0.67 for 0.666."""
    return round(seconds) if seconds >= 10 else round(seconds, 2)
