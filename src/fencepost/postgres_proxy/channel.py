"""One side of a relayed connection: a socket that sends and receives whole messages."""

import contextlib
import os
import select
import socket
import ssl
from collections import deque
from collections.abc import Iterable, Mapping, Sequence
from socket import SocketType

from fencepost.base.host.peers import SEND_WITHOUT_SIGPIPE
from fencepost.postgres_proxy.wire import MessageParser, RowBatch, WireMessage, encode_messages

PACKET_BYTES = 2**16  # more than a TLS record, so no decrypted data stays hidden from ``poll``
WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


class SessionEnded(Exception):
    """One side has closed its connection."""


class WireChannel:
    """A broken connection raises no error here: what is sent is dropped, and ``has_ended`` becomes true."""

    def __init__(self, connection: socket.socket, limits: Mapping[bytes, int]) -> None:
        connection.setblocking(False)  # noqa: FBT003 - it takes no keyword
        if connection.family != socket.AF_UNIX:
            with contextlib.suppress(OSError):  # macOS refuses this if the connection has been reset
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket = connection
        self.parser = MessageParser(limits)
        self.has_ended = False
        """Whether nothing more will arrive. The parser may still have messages."""
        self._put_back: deque[WireMessage] = deque()

    def next_message(self) -> WireMessage | None:
        """Return the next message that has been received, if there is one."""
        return self._put_back.popleft() if self._put_back else self.parser.next_message()

    def put_back(self, message: WireMessage) -> None:
        """Make this the next message."""
        self._put_back.appendleft(message)

    def wait_for_message(self) -> WireMessage:
        """Return the next message. Raise ``SessionEnded`` if the connection ends first."""
        while (message := self.next_message()) is None:
            self.wait_for_data()
        return message

    def wait_for_data(self) -> None:
        """Receive more data. Raise ``SessionEnded`` if the connection has already ended."""
        if self.has_ended:
            raise SessionEnded
        receive_from_any([self])

    def receive(self) -> None:
        """Receive what has arrived, without waiting."""
        try:
            data = self.socket.recv(PACKET_BYTES)
        except WOULD_BLOCK:
            return
        except OSError:
            data = b""
        self.parser.feed(data)
        self.has_ended = not data

    def send(self, messages: Iterable[WireMessage | RowBatch]) -> None:
        self.send_bytes(encode_messages(messages))

    def send_bytes(self, data: bytes) -> None:
        """Send all of the data. Keep receiving meanwhile, since the peer may not read until it has finished sending."""
        unsent = memoryview(data)
        while unsent:
            try:
                unsent = unsent[self._send_some(unsent) :]
            except WOULD_BLOCK:
                events = select.POLLOUT if self.has_ended else select.POLLOUT | select.POLLIN
                if poll_socket(self.socket, events, timeout_s=None) & select.POLLIN:
                    self.receive()
            except OSError:
                return

    def shut_down(self, how: int) -> None:
        """End one or both directions. Unlike closing the socket, this is safe while another thread uses it."""
        with contextlib.suppress(OSError):
            SocketType.shutdown(self.socket, how)  # SSLSocket would also discard its TLS state

    def wait_for_end(self, timeout_s: float) -> None:
        """Discard what arrives until the peer closes the connection, or has been silent for this long."""
        while poll_socket(self.socket, select.POLLIN, timeout_s):
            try:
                if not os.read(self.socket.fileno(), PACKET_BYTES):  # TLS cannot be used from two threads
                    return
            except BlockingIOError:  # another thread has received it
                continue
            except OSError:
                return

    def _send_some(self, data: memoryview) -> int:
        if isinstance(self.socket, ssl.SSLSocket):
            return self.socket.send(data[:PACKET_BYTES])
        return self.socket.send(data, SEND_WITHOUT_SIGPIPE)  # the process may not ignore SIGPIPE


def wait_until_readable(channels: Sequence[WireChannel], timeout_s: float | None = None) -> list[WireChannel]:
    """Return those that have data or have ended, or none after a timeout."""
    poller = select.poll()
    for channel in channels:
        poller.register(channel.socket, select.POLLIN)
    ready = dict(poller.poll(None if timeout_s is None else timeout_s * 1000))
    return [channel for channel in channels if channel.socket.fileno() in ready]


def receive_from_any(channels: Sequence[WireChannel], timeout_s: float | None = None) -> bool:
    """Wait for data on any of the channels, and receive it. Return False after a timeout."""
    readable = wait_until_readable(channels, timeout_s)
    for channel in readable:
        channel.receive()
    return bool(readable)


def poll_socket(connection: socket.socket, events: int, timeout_s: float | None = 0) -> int:
    """Return the events that have occurred. A closed socket has POLLNVAL."""
    descriptor = connection.fileno()
    if descriptor < 0:
        return select.POLLNVAL
    poller = select.poll()
    poller.register(descriptor, events)
    return dict(poller.poll(None if timeout_s is None else timeout_s * 1000)).get(descriptor, 0)
