"""Waits until the server has executed a packet, and leaves the responses in the socket for the client to read."""

import _socket
import contextlib
import re
import select
import socket
from collections.abc import Iterator

from fencepost.base.host.sockets import unacknowledged_bytes
from fencepost.drivers.resp import split_commands
from fencepost.storage.redis.connection import CRLF, AdminConnection, AdminPool
from fencepost.storage.redis.interceptor import send_unintercepted
from fencepost.storage.redis.timeouts import SHORT_TIMEOUT_MS

NULL = (b"$-1\r\n", b"*-1\r\n", b"_\r\n")
MAX_PEEK_BYTES = 2**16
SERVER_READ_BYTES = 2**14  # in each round of its event loop, the server reads at least this much from each client
FIRST_LOOK_MS = 50  # a client may get no response, or another thread may read it
LONE_TIMEOUT_MS = 1  # most commands that need not block are answered by then, which saves asking the server
DELIVERY_MS = 1000  # far more than a response needs once it is written, since the machine may be busy

_STRINGS = (b"$", b"=", b"!")
_ITEMS_PER_ELEMENT = {b"*": 1, b"~": 1, b">": 1, b"%": 2}
_PUSH = b">"


def execute_packet(connection: socket.socket, packet: bytes, count: int | None, admin: AdminConnection) -> list[bytes]:
    """Send a packet, and return once the server has executed it.

    Return its ``count`` responses, or none if they cannot all be seen. Pass None if their number is unknown.
    """
    unread = len(_peek(connection))
    send_unintercepted(connection, packet)
    if count is not None:
        _poll(connection, FIRST_LOOK_MS)
        responses = split_responses(_peek(connection)[unread:])
        if len(responses) == count:
            return responses

    _wait_until_executed(connection, len(packet), admin)
    responses = split_responses(_peek(connection)[unread:])
    return responses if len(responses) == count else []


@contextlib.contextmanager
def timing_out(connection: socket.socket, packet: bytes, admins: AdminPool, *, is_alone: bool) -> Iterator[None]:
    """Wait for the packet that is sent within the context, and end each of its waits after a short timeout.

    The server cannot do that while its clock stands still. ``is_alone`` says that no other client could end a wait.
    """
    timeout_ms = LONE_TIMEOUT_MS if is_alone else SHORT_TIMEOUT_MS
    host, port, *_ = connection.getsockname()
    address = f"{host}:{port}"
    commands, _ = split_commands(packet)
    unread = len(_peek(connection))

    def is_answered() -> bool:
        return len(split_responses(_peek(connection)[unread:])) == len(commands)

    yield
    has_waited = not _poll(connection, timeout_ms)
    if is_answered():
        return
    # If the server is gone, the client must learn that from its own connection.
    with contextlib.suppress(ConnectionError), admins.borrow() as admin:
        while not is_answered():
            client_id = _blocked_client_at(address, admin)
            if client_id is None:  # only now, because TCP takes 40 ms to acknowledge a packet without a response
                _wait_until_executed(connection, len(packet), admin)
                client_id = _blocked_client_at(address, admin)
            if client_id is None:
                return
            if not has_waited:
                pause(timeout_ms / 1000)
            admin.execute("CLIENT", "UNBLOCK", client_id, "TIMEOUT")
            has_waited = False  # the packet may have another blocking command


def has_timed_out(connection: socket.socket) -> bool:
    """Return whether the response to a blocking command is empty. Call this after ``timing_out``."""
    _poll(connection, DELIVERY_MS)
    return _peek(connection) in NULL


def pause(seconds: float) -> None:
    """Let real time pass. ``time.sleep`` would advance Python's clock instead."""
    select.select([], [], [], seconds)


def _blocked_client_at(address: str, admin: AdminConnection) -> str | None:
    """Return the id of the client if it is blocked (flag b), or has yet to continue after a wait (flag u)."""
    clients = admin.execute("CLIENT", "LIST").decode(errors="replace")
    found = re.search(rf"^id=(\d+) addr={re.escape(address)} .*? flags=\w*[bu]", clients, re.MULTILINE)
    return found[1] if found else None


def _wait_until_executed(connection: socket.socket, size: int, admin: AdminConnection) -> None:
    """Count the rounds of the server's event loop, of which each PING takes at least one."""
    while _is_unacknowledged(connection):
        admin.execute("PING")
    # One round may have begun already, and the responses are written at the end of the last one.
    for _ in range(size // SERVER_READ_BYTES + 3):
        admin.execute("PING")


def _is_unacknowledged(connection: socket.socket) -> bool:
    """Return whether some of the data that was sent is still on its way to the server."""
    if _poll(connection, 0) & (select.POLLHUP | select.POLLERR):
        return False
    return unacknowledged_bytes(connection) > 0


def _poll(connection: socket.socket, timeout_ms: int) -> int:
    if connection.fileno() < 0:  # another thread has closed it
        return select.POLLHUP
    poll = select.poll()
    poll.register(connection, select.POLLIN)
    return sum(events for _, events in poll.poll(timeout_ms))


def _peek(connection: socket.socket) -> bytes:
    if _poll(connection, 0) != select.POLLIN:  # an error is the client's to receive
        return b""
    try:
        return _socket.socket.recv(connection, MAX_PEEK_BYTES, socket.MSG_PEEK | socket.MSG_DONTWAIT)
    except BlockingIOError, TimeoutError:  # another thread has read it
        return b""


def split_responses(data: bytes) -> list[bytes]:
    """Return the complete responses at the beginning of the data, without the messages that were pushed in between."""
    responses = []
    start = 0
    while (end := _end_of_response(data, start)) is not None:
        if not data.startswith(_PUSH, start):
            responses.append(data[start:end])
        start = end
    return responses


def _end_of_response(data: bytes, position: int) -> int | None:
    missing = 1
    while missing:
        end_of_line = data.find(CRLF, position)
        if end_of_line < 0:
            return None
        kind = data[position : position + 1]
        length = data[position + 1 : end_of_line]
        position = end_of_line + len(CRLF)
        missing -= 1
        if kind in _STRINGS and length.isdigit():
            position += int(length) + len(CRLF)
        elif kind in _ITEMS_PER_ELEMENT and length.isdigit():
            missing += int(length) * _ITEMS_PER_ELEMENT[kind]
    return position if position <= len(data) else None
