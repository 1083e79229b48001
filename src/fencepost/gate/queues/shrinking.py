"""Shrinks a sequence of calls that breaks a guarantee. Each call that remains is a part of the cause."""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import takewhile

from fencepost.gate.engine.session import Session
from fencepost.gate.queues.causes import with_cause
from fencepost.gate.queues.judges import judge_of
from fencepost.gate.queues.sequences import before_the_drain, breach_by, calls_of, quickly
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import WAIT, Ticket
from fencepost.model.history import Operation
from fencepost.model.queues.calls import Calls, wait
from fencepost.model.queues.drain import TICKETS, has_claimed

MAX_SHRUNK_CALLS = 100  # a longer sequence uses up many attempts, and needs nearly all of its calls
REPETITIONS = 3  # a queue may choose its job, or its backoff, at random


def shrink(session: Session, operations: Sequence[Operation]) -> Violation | None:
    """Make the calls again, one after another. If they fail, return the shortest violation, with its cause."""
    before_a_drain = takewhile(lambda operation: operation.call.ticket not in TICKETS, operations)
    violation = repeated(session, _renumbered(before_a_drain))
    return violation and for_report(session, shortest(session, violation))


def repeated(session: Session, calls: Calls, repetitions: int = 1) -> Violation | None:
    """Return the violation of these calls on an empty storage and on new handles. Only such a violation counts."""
    for _ in range(repetitions):
        with session.reuse.on_new_handles():
            if violation := breach_by(session, calls):
                return violation
    return None


def confirmed(session: Session, suspicion: Violation) -> Violation | None:
    """Return a violation like this one of the search, if its calls fail again on new handles.

    The search has a shorter drain. If the whole one does not fail, the calls of the shorter one are tried.
    """
    if violation := repeated(session, calls_of(before_the_drain(suspicion)), REPETITIONS):
        return violation
    violation = repeated(session, _renumbered(suspicion.operations))
    return violation if violation and violation.guarantee == suspicion.guarantee else None


def shortest(session: Session, violation: Violation) -> Violation:
    """Remove calls from before the drain. If fewer break another guarantee, that one is the better explanation."""
    shorter = quickly(
        session, partial(_without_needless_calls, partial(breach_by, session), violation, before_the_drain)
    )
    return repeated(session, _renumbered(before_the_drain(shorter))) or violation


def for_report(session: Session, violation: Violation) -> Violation:
    """Remove the needless calls of the drain, too, and find the cause."""

    def same_breach(calls: Calls) -> Violation | None:
        found = breach_by(session, calls, drains=False)
        return found if found and found.guarantee == violation.guarantee else None

    if plain := same_breach(_renumbered(violation.operations)):  # or else it takes the new handles of a drain
        shorter = quickly(session, partial(_without_needless_calls, same_breach, plain, lambda each: each.operations))
        calls = _renumbered(shorter.operations)
        longest = wait(judge_of(session.target).terms.behavior.long_s)
        quicker = tuple(min(call, longest) if call.function == WAIT else call for call in calls)
        violation = same_breach(quicker) or same_breach(calls) or plain
    return with_cause(session, violation)


def _without_needless_calls(
    attempt: Callable[[Calls], Violation | None],
    violation: Violation,
    removable: Callable[[Violation], Sequence[Operation]],
) -> Violation:
    """Try to remove each call, the latest first, until none can go."""
    calls = calls_of(removable(violation))
    has_shrunk = len(calls) <= MAX_SHRUNK_CALLS
    while has_shrunk:
        has_shrunk = False
        for index in reversed(range(len(calls))):
            if index < len(calls) and (found := attempt(calls[:index] + calls[index + 1 :])):
                violation = found
                calls = calls_of(removable(found))
                has_shrunk = True
    return violation


def _renumbered(operations: Iterable[Operation]) -> Calls:
    """Number the workers in the order in which they get a job. The next of them makes a claim that finds nothing."""
    tickets: dict[object, Ticket] = {}
    calls = []
    for operation in operations:
        call = operation.call
        call = call._replace(arguments=tuple(tickets.get(argument, argument) for argument in call.arguments))
        if call.ticket is not None:
            ticket = tickets.get(call.ticket, Ticket(len(tickets) + 1))
            if has_claimed(operation):
                tickets[call.ticket] = ticket
            call = call._replace(ticket=ticket)
        calls.append(call)
    return tuple(calls)
