"""Passes the trace of a call out of a process that strace may kill at any system call."""

import pickle
import socket
from dataclasses import dataclass, field

from fencepost.findings.traces import CallTrace, Event

MAX_PACKET_BYTES = 2**16
CALL_ENDED = b"."
EVENT_OMITTED = b"-"


@dataclass(slots=True, eq=False)
class StreamedTrace(CallTrace):
    """A trace that also sends each event through a packet socket. strace may make write() fail, but never send()."""

    sender: socket.socket | None = field(default=None, kw_only=True)

    def add(self, event: Event) -> None:
        CallTrace.add(self, event)
        packet = pickle.dumps(event)
        if self.sender is not None:
            self.sender.send(packet if len(packet) <= MAX_PACKET_BYTES else EVENT_OMITTED)

    def finish(self) -> None:
        """Tell the receiver that the call has ended, and drop the socket, so that the trace can be pickled."""
        if self.sender is not None:
            self.sender.send(CALL_ENDED)
        self.sender = None


def receive_event(receiver: socket.socket, trace: CallTrace) -> bool:
    """Add the next event to the trace. Return False if the call has ended instead."""
    packet = receiver.recv(MAX_PACKET_BYTES)
    if packet == CALL_ENDED:
        return False
    if packet == EVENT_OMITTED:
        trace.is_complete = False
        return True
    event: Event = pickle.loads(packet)  # noqa: S301 - from our own fork
    trace.started_ns = trace.started_ns or event.time_ns
    trace.add(event)
    return True
