"""Makes each packet of commands to Redis a failpoint. It patches Python's sockets, so any client library works."""

import _socket
import functools
import mmap
import socket
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass
from typing import Any

from fencepost.base.notices import Topic, post
from fencepost.base.patching.attributes import patched
from fencepost.drivers.redis import Packet, discard_result, intercept_packets, send_all
from fencepost.drivers.resp import RedisCommand, data_commands
from fencepost.findings.traces import Command
from fencepost.sandbox.endpoints import Endpoint
from fencepost.storage.guard.addresses import ServerKind
from fencepost.storage.guard.rules import guard
from fencepost.storage.interception.base import Interceptor
from fencepost.storage.interception.failpoints import Failpoint, FailpointKind, announce, report_blocked
from fencepost.storage.interception.tracing import record
from fencepost.storage.redis.timeouts import timeout_index, with_short_timeouts

MAX_FAILPOINT_BYTES = 400  # values and scripts can be long, and a report shows only their beginning
LIMITS = {
    b"FUNCTION": (
        "Redis functions are not saved or reset with the keys, so a race in loading them is not found;"
        " load them in open(), and not in a setup function"
    ),
    **dict.fromkeys(
        (b"HEXPIRE", b"HEXPIREAT", b"HPEXPIRE", b"HPEXPIREAT", b"HSETEX", b"HGETEX"),
        "the server removes expired fields of a hash in the background, so HLEN may count them and vary between runs",
    ),
}
"""Where the checks are known to differ from a real server, by the command that shows it."""


SendingContext = Callable[[socket.socket, bytes, list[RedisCommand]], AbstractContextManager[None]]
"""Takes a connection, a packet and its commands. Returns the context in which the interceptor sends the packet."""


@dataclass(frozen=True)
class WatchedServer:
    """The server that holds the storage, and what the storage does before the code under test uses it."""

    endpoint: Endpoint
    confine: Callable[[socket.socket, bytes], bytes]
    """Receives each packet before it is sent. Returns the data to send in its place, or raises ``ConfigError``."""
    prepare_clock: Callable[[list[RedisCommand]], None] = lambda _: None
    """Runs after each failpoint, whoever then sends the commands."""
    sending: SendingContext = lambda *_: nullcontext()
    after_send: Callable[[socket.socket, list[RedisCommand]], None] = lambda *_: None


PacketSender = Callable[[socket.socket, bytes, Callable[[], None]], bool]
"""Takes a connection, a packet, and the function that announces it. Returns True if it has announced and sent it."""


class RedisInterceptor(Interceptor):
    """Intercepts the packets to one server. Packets to any other server are left to the guard."""

    def __init__(self) -> None:
        self.server: WatchedServer | None = None
        self.last_connection: socket.socket | None = None
        """The connection that is about to send a packet, or that sent the last one. Connection faults apply to it."""
        self.sender: PacketSender | None = None
        """Is offered each packet first."""
        self._discards_result = False  # applies only to the packet that is about to be sent
        self._last_packet_has_commands = False  # as opposed to a mere handshake
        self._send_methods: tuple[object, ...] = ()
        # Each is one byte of memory that all forks share.
        self._has_seen_traffic = mmap.mmap(-1, 1)
        self._has_seen_client = mmap.mmap(-1, 1)

    @contextmanager
    def installed(self) -> Iterator[None]:
        """Patch Python's sockets within the context."""
        original_connect = socket.socket.connect

        def connect(connection: socket.socket, address: Any) -> None:
            original_connect(connection, _redirected(address))

        self._send_methods = (socket.socket.send, socket.socket.sendall)
        with patched(socket.socket, "connect", connect), intercept_packets(self._on_packet):
            yield

    @property
    def has_seen_traffic(self) -> bool:
        """Whether this process or one of its forks has sent anything to the server since this was last reset."""
        return bool(self._has_seen_traffic[0])

    @has_seen_traffic.setter
    def has_seen_traffic(self, value: bool) -> None:
        self._has_seen_traffic[0] = value

    def has_seen_client(self) -> bool:
        """Return whether this process or one of its forks has ever sent anything to a watched server."""
        return bool(self._has_seen_client[0])

    def discard_next_result(self) -> None:
        """At a failpoint, let the packet reach the server, but break the connection before its result is read."""
        self._discards_result = True

    def is_driver_return(self, function: Any) -> bool:
        """Return whether this C function just sent commands to the server, or received their results."""
        if not self._last_packet_has_commands:
            return False
        if function.__name__ in ("recv", "recv_into"):
            return self._server_of(getattr(function, "__self__", None)) is not None
        return function in self._send_methods

    def is_watched(self, connection: socket.socket) -> bool:
        """Return whether a socket is connected to the watched server."""
        return self._server_of(connection) is not None

    def _server_of(self, connection: Any) -> WatchedServer | None:
        """Return the watched server if this is a socket that is connected to it."""
        try:
            peer = connection.getpeername()
        except AttributeError, OSError:  # not a socket, or not connected
            return None
        if self.server is None or not isinstance(peer, tuple):
            return None
        host, port, *_ = peer
        return self.server if self.server.endpoint.covers(Endpoint(host, port)) else None

    def _on_packet(self, packet: Packet) -> bool:
        server = self._server_of(packet.connection)
        if server is None:
            return False
        self.last_connection = packet.connection
        self.has_seen_traffic = True
        self._has_seen_client[0] = True
        self._discards_result = False

        data = server.confine(packet.connection, packet.data)
        commands = data_commands(data)
        self._last_packet_has_commands = bool(commands)
        announce_commands = functools.partial(_announce, server, commands)
        if self.sender is not None and self.sender(packet.connection, data, announce_commands):
            return True
        if commands:
            announce_commands()
            if any(timeout_index(command) is not None for command in commands):
                report_blocked()
            data = with_short_timeouts(data)
            with server.sending(packet.connection, data, commands):
                send_unintercepted(packet.connection, data)
            server.after_send(packet.connection, commands)
        else:
            send_unintercepted(packet.connection, data)

        if self._discards_result:
            discard_result(packet.connection)
        _report_to_profiler(packet)
        return True


def send_unintercepted(connection: socket.socket, data: bytes) -> None:
    """Send all of the data, bypassing this interceptor and the guard."""
    send_all(connection, data, _socket.socket.send)  # both patch `socket.socket`; this is its base class in C


def _announce(server: WatchedServer, commands: list[RedisCommand]) -> None:
    announce(Failpoint(FailpointKind.REQUEST, describe_commands(commands)))
    for command in commands:
        record(Command(tuple(word[:MAX_FAILPOINT_BYTES].decode(errors="backslashreplace") for word in command)))
        if limit := LIMITS.get(command[0].upper()):
            post(Topic.ADVICE, limit)
    server.prepare_clock(commands)


def describe_commands(commands: list[RedisCommand]) -> str:
    """Return the beginning of a packet, as a report shows it."""
    words = [word[:MAX_FAILPOINT_BYTES] for command in commands for word in command]
    return b" ".join(words)[:MAX_FAILPOINT_BYTES].decode(errors="backslashreplace")


def _report_to_profiler(packet: Packet) -> None:
    """Tell the profiler, if there is one, that the client's ``send`` or ``sendall`` has returned from C.

    Signals and thread switches are injected at such returns. A reproducer runs without this patch and sees the real
    return, so the check must count it as well.
    """
    profiler = sys.getprofile()
    if callable(profiler):
        profiler(packet.caller, "c_return", packet.method)


def _redirected(address: Any) -> Any:
    """Send a client that read ``REDIS_URL`` during the import to the server of the current check."""
    imported = guard.import_storage_of(ServerKind.REDIS)
    if imported is None or not isinstance(address, tuple):
        return address
    host, port, *ipv6_fields = address
    storage = guard.redirection(Endpoint(host, port), imported.database)
    if storage is None:
        return address
    return (host, storage.port, *ipv6_fields)
