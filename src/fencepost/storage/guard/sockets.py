"""Recognize the connections to databases among Python's sockets.

A connection counts as one to a database if a known driver opens it, or if it goes to the default port of a database.
Otherwise, the client's handshake identifies the database before it is sent, with or without TLS.
"""

import asyncio
import contextlib
import functools
import socket
import ssl
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from fencepost.base.callers import calling_package
from fencepost.base.patching.attributes import patched
from fencepost.postgres_proxy.proxy import PROXY_THREAD_NAME, PostgresProxy
from fencepost.sandbox.endpoints import Endpoint
from fencepost.sandbox.runs import RunSandbox
from fencepost.storage.guard import handshakes
from fencepost.storage.guard.addresses import DEFAULT_PORTS, ServerKind
from fencepost.storage.guard.environment import is_stand_in
from fencepost.storage.guard.rules import guard

DRIVERS = {
    "asyncpg": ServerKind.POSTGRES,
    "pg8000": ServerKind.POSTGRES,
    "aiomysql": ServerKind.MYSQL,
    "asyncmy": ServerKind.MYSQL,
    "mariadb": ServerKind.MYSQL,
    "mysql": ServerKind.MYSQL,
    "pymysql": ServerKind.MYSQL,
    "aioredis": ServerKind.REDIS,
    "coredis": ServerKind.REDIS,
    "redis": ServerKind.REDIS,
    "valkey": ServerKind.REDIS,
}
"""The top-level packages that use Python's sockets only to reach a database."""

_KINDS_BY_PORT = {port: kind for kind, port in DEFAULT_PORTS.items()}

Function = Callable[..., Any]
PacketCheck = Callable[[Any, Any], None]


@contextlib.contextmanager
def guarded(sandbox: RunSandbox) -> Iterator[None]:
    """Check where Python's sockets connect, and which handshakes they send, within the context."""
    check = functools.partial(_check_packet, sandbox)
    checking_packet = functools.partial(_checking_packet, check)
    checking_buffers = functools.partial(_checking_buffers, check)
    with (
        patched(sandbox, "vouches_for", _is_known_server),
        _wrapped(socket.socket, "bind", _recording_proxy),
        _wrapped(socket.socket, "send", checking_packet),
        _wrapped(socket.socket, "sendall", checking_packet),
        _wrapped(socket.socket, "sendmsg", checking_buffers),
        # With TLS, the methods above never see the plain text, and uvloop does not use them at all. So the data is
        # also checked where it enters an SSL socket or a stream.
        _wrapped(ssl.SSLSocket, "send", checking_packet),
        _wrapped(ssl.SSLSocket, "write", checking_packet),
        _wrapped(asyncio.StreamWriter, "write", checking_packet),
        _wrapped(asyncio.StreamWriter, "writelines", checking_buffers),
    ):
        yield


def _wrapped(owner: object, name: str, wrap: Callable[[Function], Function]) -> contextlib.AbstractContextManager[None]:
    original = getattr(owner, name)
    return patched(owner, name, functools.wraps(original)(wrap(original)))


def _is_known_server(endpoint: Endpoint) -> bool:
    """Return whether a connection is Fencepost's own, or leads to the storage. Refuse one to another database."""
    if not guard.is_watching or guard.is_storage(endpoint, ServerKind.REDIS):
        return True  # the common case, which needs no look at the stack: any client may use Fencepost's own Redis
    if guard.is_proxy(endpoint):
        return True  # the handshake is checked, as it names the database
    package = calling_package()
    kind = DRIVERS.get(package or "") or _KINDS_BY_PORT.get(endpoint.port or 0)
    if is_stand_in(endpoint.host):  # the code read this host from a variable that used to name the user's database
        guard.refuse_database(kind, endpoint)
    if kind:
        unseen_driver = _unseen_driver(kind, endpoint) if package in DRIVERS else None
        guard.check_database(kind, endpoint, unseen_driver=unseen_driver)
    return guard.is_storage(endpoint)


def _recording_proxy(bind: Function) -> Function:
    """The proxy of a worker or a reproducer leads to the storage's server, which has other databases, too."""

    def recorded(self: socket.socket, address: object, /) -> None:
        bind(self, address)
        # Its name identifies it, because a reproducer has a copy of its source.
        caller = sys._getframe(1).f_code.co_qualname  # noqa: SLF001 - documented
        storage = guard.storage_of(ServerKind.POSTGRES)
        is_proxy = guard.is_watching and caller.startswith(f"{PostgresProxy.__name__}.")
        if storage and is_proxy and (endpoint := Endpoint.of_socket(self.getsockname())):
            guard.add_proxy(endpoint, storage.endpoint)

    return recorded


def _checking_packet(check: PacketCheck, send: Function) -> Function:
    def checked(self: Any, data: Any, *arguments: Any, **options: Any) -> Any:
        check(self, data)
        return send(self, data, *arguments, **options)

    return checked


def _checking_buffers(check: PacketCheck, send: Function) -> Function:
    # The parameter is called `data` because `writelines` accepts it by that keyword.
    def checked(self: Any, data: Iterable[bytes], *arguments: Any) -> Any:
        buffers = list(data)  # it may be an iterator, which can be read only once
        check(self, b"".join(buffers))
        return send(self, buffers, *arguments)

    return checked


def _check_packet(sandbox: RunSandbox, sender: socket.socket | asyncio.StreamWriter, data: Any) -> None:
    view = memoryview(data)
    handshake = handshakes.recognize(view[: handshakes.ENOUGH_BYTES].tobytes(), view.nbytes)
    if handshake is None or not guard.is_watching:
        return
    if isinstance(sender, socket.socket):
        local, peer = sender.getsockname(), sender.getpeername()
    else:
        local, peer = sender.get_extra_info("sockname"), sender.get_extra_info("peername")
    server = sandbox.endpoint_of(peer)
    if server is None:
        return
    is_known = guard.is_storage(server) or guard.is_proxy(server) or sandbox.permit.allows(server)
    if not is_known and (own_end := Endpoint.of_socket(local)) and sandbox.listeners.has_bound(own_end):
        return  # do not check what a server sends: the response of a fake Redis can look like a command
    unseen_driver = _unseen_driver(handshake.kind, server)
    guard.check_database(
        handshake.kind, guard.behind_proxy(server), database=handshake.database, unseen_driver=unseen_driver
    )


def _unseen_driver(kind: ServerKind, server: Endpoint) -> str | None:
    """Return the name of the driver that is connecting, if its statements to the storage would go unseen."""
    if kind is ServerKind.REDIS:
        return None  # Redis commands are intercepted at the socket, so the client library does not matter
    if kind is ServerKind.POSTGRES:
        is_relay = threading.current_thread().name == PROXY_THREAD_NAME
        if is_relay or not guard.is_storage(server):
            return None
    package = calling_package()
    return package if package in DRIVERS else f"this {kind} client"
