"""Stop code that uses Python's sockets from reaching the user's databases, and report its other connections.

A connection counts as one to a database if a known driver opens it, or if it goes to the default port of a database.
Otherwise, the client's handshake identifies the database before it is sent, with or without TLS.

Of the name lookups, only ``getaddrinfo`` is watched. Of ``sendto``, only the address is checked, and not the data.
"""

import asyncio
import contextlib
import functools
import ipaddress
import os
import socket
import ssl
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import audit_hook
from fencepost.postgres_proxy.proxy import PROXY_THREAD_NAME, PostgresProxy
from fencepost.storage.guard import handshakes
from fencepost.storage.guard.addresses import DEFAULT_PORTS, Endpoint, ServerKind
from fencepost.storage.guard.callers import calling_package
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

_WILDCARD_HOSTS = ("0.0.0.0", "::")  # noqa: S104 - nothing is bound here

Function = Callable[..., Any]


@contextlib.contextmanager
def guarded() -> Iterator[None]:
    """Check where Python's sockets connect, and which handshakes they send, within the context."""
    with (
        audit_hook(_check_audit_event, ["socket.connect", "socket.sendto", "socket.sendmsg"]),
        # Audit events do not include the result of a lookup, the port that a server gets, or the data that is sent.
        # The functions that know these are wrapped instead.
        _wrapped(socket, "getaddrinfo", _checking_lookup),
        _wrapped(socket.socket, "bind", _recording_listener),
        _wrapped(socket.socket, "send", _checking_packet),
        _wrapped(socket.socket, "sendall", _checking_packet),
        _wrapped(socket.socket, "sendmsg", _checking_buffers),
        # With TLS, the methods above never see the plain text, and uvloop does not use them at all. So the data is
        # also checked where it enters an SSL socket or a stream.
        _wrapped(ssl.SSLSocket, "send", _checking_packet),
        _wrapped(ssl.SSLSocket, "write", _checking_packet),
        _wrapped(asyncio.StreamWriter, "write", _checking_packet),
        _wrapped(asyncio.StreamWriter, "writelines", _checking_buffers),
    ):
        yield


def _wrapped(owner: object, name: str, wrap: Callable[[Function], Function]) -> contextlib.AbstractContextManager[None]:
    original = getattr(owner, name)
    return patched(owner, name, functools.wraps(original)(wrap(original)))


def _check_audit_event(event: str, arguments: tuple[Any, ...]) -> None:
    if not guard.is_watching:
        return
    sender, address = arguments
    if event == "socket.connect":
        _forget_as_listener(sender)
    if endpoint := _endpoint(address):
        _check_connection(endpoint)


def _check_connection(endpoint: Endpoint, *, report: bool = True) -> None:
    if guard.is_storage(endpoint, ServerKind.REDIS):
        return  # the common case, which needs no look at the stack: any client may use Fencepost's own Redis
    if guard.is_proxy(endpoint):
        return  # the handshake is checked, as it names the database
    package = calling_package()
    kind = DRIVERS.get(package or "") or _KINDS_BY_PORT.get(endpoint.port or 0)
    if is_stand_in(endpoint.host):  # the code read this host from a variable that used to name the user's database
        guard.refuse_database(kind, endpoint)
    elif kind:
        unseen_driver = _unseen_driver(kind, endpoint) if package in DRIVERS else None
        guard.check_database(kind, endpoint, unseen_driver=unseen_driver)
    else:
        guard.check_other(endpoint, report=report)


def _checking_lookup(getaddrinfo: Function) -> Function:
    def checked(host: Any, port: Any, *arguments: Any, **options: Any) -> Any:
        name = os.fsdecode(host or "")
        if not _is_remote_name(name):
            return getaddrinfo(host, port, *arguments, **options)
        has_port = str(port).isdecimal() and int(port) != 0
        if has_port and guard.is_watching:
            # Refuse now, before the lookup can fail with a less helpful error. A warning waits for the connection.
            _check_connection(Endpoint(name, int(port)), report=False)
        found = getaddrinfo(host, port, *arguments, **options)
        addresses = [socket_address[0] for *_, socket_address in found]
        # Leave out loopback addresses, or every later connection to this machine would appear under this name.
        guard.remember_name(name, [address for address in addresses if not _is_loopback(address)])
        return found

    return checked


def _recording_listener(bind: Function) -> Function:
    # Not `listen`: code often binds only to find a free port for a server in a subprocess, and uvloop listens in C.
    def recorded(self: socket.socket, address: object, /) -> None:
        bind(self, address)
        endpoint = _bound_endpoint(self) if guard.is_watching else None
        if endpoint is None:
            return
        # The proxy of a worker or a reproducer leads to the storage's server, so it must not count as a listener.
        # Its name identifies it, because a reproducer has a copy of its source.
        caller = sys._getframe(1).f_code.co_qualname  # noqa: SLF001 - documented
        storage = guard.storage_of(ServerKind.POSTGRES)
        if storage and caller.startswith(f"{PostgresProxy.__name__}."):
            guard.add_proxy(endpoint, storage.endpoint)
        else:
            guard.add_listener(endpoint)

    return recorded


def _forget_as_listener(client: socket.socket) -> None:
    """Check this socket's handshake like that of any client. If it was bound, that only chose its source address."""
    is_closed = client.fileno() < 0  # then it has no address, and `connect` is about to raise its own error
    if not is_closed and (source := _bound_endpoint(client)):
        guard.remove_listener(source)


def _bound_endpoint(bound: socket.socket) -> Endpoint | None:
    endpoint = _endpoint(bound.getsockname())
    if endpoint is not None and endpoint.host in _WILDCARD_HOSTS:
        return Endpoint("localhost", endpoint.port)
    return endpoint


def _checking_packet(send: Function) -> Function:
    def checked(self: Any, data: Any, *arguments: Any, **options: Any) -> Any:
        _check_packet(self, data)
        return send(self, data, *arguments, **options)

    return checked


def _checking_buffers(send: Function) -> Function:
    # The parameter is called `data` because `writelines` accepts it by that keyword.
    def checked(self: Any, data: Iterable[bytes], *arguments: Any) -> Any:
        buffers = list(data)  # it may be an iterator, which can be read only once
        _check_packet(self, b"".join(buffers))
        return send(self, buffers, *arguments)

    return checked


def _check_packet(sender: socket.socket | asyncio.StreamWriter, data: Any) -> None:
    view = memoryview(data)
    handshake = handshakes.recognize(view[: handshakes.ENOUGH_BYTES].tobytes(), view.nbytes)
    if handshake is None or not guard.is_watching:
        return
    if isinstance(sender, socket.socket):
        local = _endpoint(sender.getsockname())
        peer = _endpoint(sender.getpeername())
    else:
        local = _endpoint(sender.get_extra_info("sockname"))
        peer = _endpoint(sender.get_extra_info("peername"))
    if peer is None:
        return
    if local is not None and guard.is_listener(local):
        return  # do not check what a server sends: the response of a fake Redis can look like a command
    unseen_driver = _unseen_driver(handshake.kind, peer)
    guard.check_database(
        handshake.kind, guard.behind_proxy(peer), database=handshake.database, unseen_driver=unseen_driver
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


def _endpoint(address: object) -> Endpoint | None:
    """Convert a socket address. Return None for unnamed and abstract Unix sockets, netlink and the like."""
    if isinstance(address, str | bytes):
        path = os.fsdecode(address)
        return Endpoint(os.path.abspath(path)) if path and not path.startswith("\0") else None
    if isinstance(address, tuple) and len(address) >= 2 and isinstance(address[0], str | bytes):
        host = os.fsdecode(address[0]) or "localhost"
        return Endpoint(guard.name_of(host), address[1])
    return None


def _is_remote_name(host: str) -> bool:
    """Return whether a host is a name other than localhost, rather than an IP address."""
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return host not in ("", "localhost")
    return False


def _is_loopback(address: str) -> bool:
    return ipaddress.ip_address(address).is_loopback
