"""What each process of ``crowd`` does, and the messages by which its parent directs it."""

import asyncio
import time
from dataclasses import dataclass
from multiprocessing.connection import Connection

from fencepost.findings.traces import CallTrace
from fencepost.gate.building_blocks.forked_calls import die_at, send_outcome
from fencepost.gate.engine.calling import Tickets
from fencepost.gate.engine.session import Session
from fencepost.gate.violations.timeline import CancelledCall
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import Call
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.storage.interception.failpoints import Failpoint, at_failpoint

PAUSE_S = 0.001  # long enough for another process to get in between
LOCK_TIMEOUT_MS = 50  # the process that holds a lock keeps running, so it is worth waiting for the lock


@dataclass(frozen=True, kw_only=True)
class MakeCall:
    """Tells a process to make a call."""

    call: Call
    tickets: Tickets
    time: float
    """The time on the target's clock when the round started. That clock keeps running during the round."""
    started_ns: int
    """The real time when the round started."""
    storage_lag_s: float
    """How far the storage's clock is behind the target's clock."""
    failpoint: int
    """The number of the failpoint at which the process pauses, or is killed if ``is_killed``."""
    is_killed: bool


@dataclass(frozen=True)
class CloseHandle:
    """Tells a process that the history is over. It responds with the same message."""


def serve(session: Session, pipe: Connection) -> None:
    """Carry out orders until this process is killed, or has a result that it cannot send."""
    session.activity.detach()
    target = session.target
    with target.instruments.watching(lock_timeout_ms=LOCK_TIMEOUT_MS, sql_follows_clock=target.depends_on_time):
        while True:
            order: MakeCall | CloseHandle = pipe.recv()
            if isinstance(order, CloseHandle):
                session.clients.close()
                pipe.send(order)
                continue
            operation = _make_call(session, order, pipe)
            if not send_outcome(session, pipe, operation):
                return
            if operation.result is INDETERMINATE:  # keep the event loop running, for the cleanup of the cancelled task
                session.clients.loops.resolve(asyncio.to_thread(pipe.poll, None))


def _make_call(session: Session, order: MakeCall, pipe: Connection) -> Operation:
    session.call_log.tickets = order.tickets
    session.clock.storage_lag_s = order.storage_lag_s
    session.clock.move_to(order.time)
    session.clock.run_since(order.started_ns)

    call = order.call
    if isinstance(call, CancelledCall):  # the cancellation must not hit ``open``, so open the handle first
        try:
            session.clients.open()
        except Violation:  # another process holds a lock, so make the call without the cancellation
            call = call.plain

    trace = CallTrace()

    def pause_or_die(failpoint: Failpoint) -> None:
        if order.is_killed:
            die_at(failpoint, pipe, trace)
        time.sleep(PAUSE_S)

    with at_failpoint(order.failpoint, pause_or_die):
        return session.invoker.call(call, trace=trace)
