"""Passes the outcome of a call from a fork to its parent: its result, its tickets and its trace."""

import contextlib
import signal
from collections import Counter
from dataclasses import dataclass
from multiprocessing.connection import Connection

from fencepost.base.text import shorten
from fencepost.drivers.files.calls import FileVerb
from fencepost.findings.kinds import Trigger
from fencepost.findings.traces import CallTrace
from fencepost.gate.engine.calling import Tickets
from fencepost.gate.engine.fork import Fork
from fencepost.gate.engine.pickling import Unpicklable, pickled_copy
from fencepost.gate.engine.session import Session
from fencepost.gate.violations.faults import KilledAt
from fencepost.model.base import Call
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.program.file_patch import file_operations
from fencepost.program.turns import STATEMENT
from fencepost.storage.interception.failpoints import Failpoint, FailpointKind, on_failpoint
from fencepost.storage.interception.tracing import record_fault

FAILPOINT_WIDTH = 60


@dataclass(frozen=True)
class _Finished:
    result: object
    tickets: Tickets
    trace: CallTrace | None


@dataclass(frozen=True)
class _Dying:
    trace: CallTrace


@dataclass(frozen=True)
class Death:
    """The last message of ``call_or_die``."""

    fault: KilledAt
    trace: CallTrace


def send_outcome(session: Session, pipe: Connection, operation: Operation) -> bool:
    """In the fork: send an outcome. Return False, without sending, if its result or a ticket cannot leave the process.

    The fork should then exit, so that its parent treats the call as killed.
    """
    message = _Finished(operation.result, session.call_log.tickets, operation.trace)
    try:
        pickled_copy(message)
    except Unpicklable:
        return False
    pipe.send(message)
    return True


def portable_tickets(session: Session) -> Tickets:
    """In the fork: return the tickets whose objects can be sent to the parent."""
    portable = {}
    for ticket, value in session.call_log.tickets.items():
        with contextlib.suppress(Unpicklable):
            portable[ticket] = pickled_copy(value)
    return portable


def die_at(failpoint: Failpoint, pipe: Connection, trace: CallTrace) -> None:
    """In the fork: send the trace of the call that is paused at this failpoint, and die of SIGKILL."""
    record_kill(failpoint)
    pipe.send(_Dying(trace))
    signal.raise_signal(signal.SIGKILL)


def call_or_die(session: Session, call: Call, number: int, pipe: Connection) -> Operation:
    """In a process with an open handle: make the call, and die before its statement or file operation of this number.

    These are the points at which the tool ``in_turns`` can kill a process.
    """
    trace = CallTrace()
    counts: Counter[str] = Counter()

    def reach(name: str) -> None:
        if name == FileVerb.STAT.value:  # it changes nothing, and resolving a path takes one for each directory
            return
        counts[name] += 1
        if counts.total() > number:
            record_fault(Trigger.KILL, "killed by SIGKILL")
            pipe.send(Death(KilledAt(f"{name} {counts[name]}"), trace))
            signal.raise_signal(signal.SIGKILL)

    def pass_failpoint(failpoint: Failpoint) -> None:
        if failpoint.kind in (FailpointKind.STATEMENT, FailpointKind.REQUEST):
            reach(STATEMENT)

    with on_failpoint(pass_failpoint), file_operations(reach):
        return session.invoker.call(call, trace=trace)


def record_kill(failpoint: Failpoint) -> None:
    """Note in the trace of the paused call that its process is killed at this failpoint."""
    preposition = "at the fault hook" if failpoint.kind is FailpointKind.HOOK else "before"
    record_fault(Trigger.KILL, f"killed by SIGKILL {preposition} {shorten(failpoint.text, FAILPOINT_WIDTH)}")


def receive_operation(session: Session, fork: Fork, call: Call, client: int = 0) -> Operation:
    """In the parent: return the next operation, and copy the fork's tickets. If the fork exits, it has no result."""
    trace = None
    while message := fork.receive():
        trace = message.trace
        if isinstance(message, _Finished):
            session.call_log.tickets.update(message.tickets)
            return Operation(call, message.result, client, trace=trace)
    return Operation(call, INDETERMINATE, client, trace=trace)
