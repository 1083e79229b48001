"""The monkeypatch of Python's sockets that sees the commands of any Redis client."""

import contextlib
import select
import socket
import sys
import weakref
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any, NamedTuple

from fencepost.base.patching.attributes import patched
from fencepost.drivers.resp import split_commands

RESULT_TIMEOUT_S = 5  # a blocking command may never have a result
MAX_RESULT_BYTES = 2**20
SocketSend = Callable[[socket.socket, bytes], int]


class Packet(NamedTuple):
    """What a client is about to send: whole commands, or data of another protocol."""

    connection: socket.socket
    data: bytes
    method: Callable[..., Any]  # the ``send`` or ``sendall`` that the client would have called without the patch
    caller: FrameType  # the frame that called it
    original_send: SocketSend

    def send(self) -> None:
        """Send the packet without intercepting it again."""
        send_all(self.connection, self.data, self.original_send)


@contextlib.contextmanager
def intercept_packets(hook: Callable[[Packet], bool]) -> Iterator[None]:
    """Call ``hook(packet)`` before each packet on any socket. The hook returns True if it sent the packet itself.

    A client sends a large value in several pieces. The pieces are held back until they end with a whole command.
    """
    original_send = socket.socket.send
    original_sendmsg = socket.socket.sendmsg
    held_back: weakref.WeakKeyDictionary[socket.socket, bytes] = weakref.WeakKeyDictionary()

    def intercepted(method: Callable[..., Any]) -> Callable[..., Any]:
        def send(connection: socket.socket, data: Any, *flags: int) -> Any:
            piece = bytes(data)
            pending = held_back.pop(connection, b"") + piece
            found, is_incomplete = split_commands(pending)
            if is_incomplete:
                held_back[connection] = pending
                return len(piece)
            packet = Packet(connection, pending, method, sys._getframe(1), original_send)  # noqa: SLF001 - documented
            if hook(packet):
                return len(piece)
            if pending == piece and not found:  # another protocol
                return method(connection, data, *flags)
            packet.send()  # all of it: after a partial send, the client's next piece would begin inside a command
            return len(piece)

        return send

    def sendmsg(connection: socket.socket, buffers: Any, *ancillary: Any) -> int:
        if ancillary:  # no Redis client passes these
            return original_sendmsg(connection, buffers, *ancillary)
        return connection.send(b"".join(buffers))

    with (
        patched(socket.socket, "send", intercepted(original_send)),
        patched(socket.socket, "sendall", intercepted(socket.socket.sendall)),
        patched(socket.socket, "sendmsg", sendmsg),  # asyncio uses it
    ):
        yield


def send_all(connection: socket.socket, data: bytes, send: SocketSend) -> None:
    """Send all of the data with ``send``, even on a non-blocking socket."""
    while data:
        try:
            sent = send(connection, data)
        except BlockingIOError:
            select.select([], [connection], [])
        else:
            data = data[sent:]


def discard_result(connection: socket.socket) -> None:
    """Wait for the result of the command that was sent, discard it, and break the connection."""
    readable, _, _ = select.select([connection], [], [], RESULT_TIMEOUT_S)
    if readable:
        connection.recv(MAX_RESULT_BYTES)
    connection.shutdown(socket.SHUT_RDWR)
