"""Known breaches. Each is excused only in the histories that have its *trigger*, so that it hides no other bug.

The trigger of a breach is what its shortest history does before the wrong result, in the terms of ``event_of``. A
history has the trigger if it has these events in this order, with anything in between. For example, the trigger
``claim, ack, late nack`` excuses a job that a nack has revived, but not one that a race of two sweeps revives.
"""

from collections.abc import Sequence
from typing import NamedTuple

from fencepost.model.base import Call
from fencepost.model.conventions import Guarantee
from fencepost.model.queues.calls import presented_ticket
from fencepost.model.queues.jobs import Jobs, is_timely

LATE = "late "

Progress = tuple[int, ...]
"""For each known breach, how many events of its trigger have happened."""


class KnownBreach(NamedTuple):
    guarantee: Guarantee
    trigger: tuple[str, ...] = ()


def event_of(jobs: Jobs, call: Call, result: object) -> str | None:
    """Return what a call amounts to, regardless of its job and its worker. None if the call does not count."""
    if call.ticket and not isinstance(result, str):
        return None
    ticket = presented_ticket(call)
    return LATE + call.function if ticket and not is_timely(jobs, ticket) else call.function


def after_event(known: Sequence[KnownBreach], progress: Progress, event: str | None) -> Progress:
    """A late call may have the effect of a timely one, so it counts as either."""
    events = {event, event and event.removeprefix(LATE)}
    steps = [not events.isdisjoint(breach.trigger[count:][:1]) for breach, count in zip(known, progress, strict=True)]
    return tuple(count + step for count, step in zip(progress, steps, strict=True))


def triggered(known: Sequence[KnownBreach], progress: Progress) -> set[Guarantee]:
    return {breach.guarantee for breach, count in zip(known, progress, strict=True) if count == len(breach.trigger)}
