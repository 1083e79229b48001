"""Guard everything that uses Python's sockets, with or without TLS.

A database is recognized when the connection is made, by the library that makes it or by the port. Failing that, it is
recognized by the first packet, before that is sent.
"""

import asyncio
import contextlib
import functools
import ipaddress
import os
import socket
import ssl
import sys
from collections.abc import Callable, Iterator
from typing import Any

from fencepost.guard import handshakes
from fencepost.guard.addresses import DEFAULT_PORTS, Endpoint, ServerKind
from fencepost.guard.callers import calling_package
from fencepost.guard.environment import replaced_endpoint
from fencepost.guard.rules import guard
from fencepost.patching import audit_hook, patched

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
"""The top-level packages that use Python's sockets, and only to reach a database."""

_KINDS_BY_PORT = {port: kind for kind, port in DEFAULT_PORTS.items()}

_EVENTS_WITH_ADDRESS = ("socket.connect", "socket.sendto", "socket.sendmsg")
"""The audit events whose arguments are a socket and the address that it is about to reach."""

_WILDCARD_HOSTS = ("0.0.0.0", "::")  # noqa: S104 - nothing is bound here

Function = Callable[..., Any]


@contextlib.contextmanager
def guarded() -> Iterator[None]:
    """Check every name lookup, connection and packet of Python's sockets within the context."""
    with (
        audit_hook(_check_audit_event),
        # No audit event has the result of a lookup, and that of bind comes before the port is known.
        _wrapped(socket, "getaddrinfo", _checking_lookup),
        _wrapped(socket.socket, "bind", _noting_listener),
        # No audit event has the data that is sent.
        _wrapped(socket.socket, "send", _checking_packet),
        _wrapped(socket.socket, "sendall", _checking_packet),
        _wrapped(socket.socket, "sendmsg", _checking_buffers),
        # Below these, the bytes are encrypted. A stream may also belong to uvloop, which has sockets of its own.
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
    if event not in _EVENTS_WITH_ADDRESS or not guard.is_watching:
        return
    _, address = arguments
    if endpoint := _endpoint(address):
        _check_connection(endpoint)


def _check_connection(endpoint: Endpoint, *, report: bool = True) -> None:
    if guard.storage and guard.storage.kind is ServerKind.REDIS and guard.is_storage(endpoint):
        return  # the common case, and any client is welcome
    package = calling_package()
    kind = DRIVERS.get(package) or _KINDS_BY_PORT.get(endpoint.port or 0)
    if replaced_endpoint(endpoint.host):
        guard.refuse_database(kind, endpoint)
    if kind:
        unseen_driver = _unseen_driver(kind) if package in DRIVERS else ""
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
            # Refuse before the lookup can fail with a less helpful error. Only the connection itself is reported.
            _check_connection(Endpoint(name, int(port)), report=False)
        found = getaddrinfo(host, port, *arguments, **options)
        addresses = [socket_address[0] for *_, socket_address in found]
        guard.remember_name(name, [address for address in addresses if not _is_loopback(address)])
        return found

    return checked


def _noting_listener(bind: Function) -> Function:
    def noted(self: socket.socket, address: Any) -> None:
        bind(self, address)
        endpoint = _endpoint(self.getsockname())
        if endpoint is None or not guard.is_watching:
            return
        if endpoint.host in _WILDCARD_HOSTS:
            endpoint = Endpoint("localhost", endpoint.port)
        guard.add_listener(endpoint)

    return noted


def _checking_packet(send: Function) -> Function:
    def checked(self: Any, data: Any, *arguments: Any, **options: Any) -> Any:
        _check_packet(self, data)
        return send(self, data, *arguments, **options)

    return checked


def _checking_buffers(send: Function) -> Function:
    def checked(self: Any, buffers: Any, *arguments: Any) -> Any:
        buffers = list(buffers)  # an iterator could be read only once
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
        return  # the sender is a server, and the reply of a fake Redis can look like a command
    unseen_driver = _unseen_driver(handshake.kind)
    guard.check_database(handshake.kind, peer, database=handshake.database, unseen_driver=unseen_driver)


def _unseen_driver(kind: ServerKind) -> str:
    """Return the name of the driver that is connecting, or "" if Fencepost sees its statements."""
    if kind is ServerKind.REDIS:
        return ""
    package = calling_package()
    if package in DRIVERS:
        return "" if package == "asyncpg" else package
    # asyncpg sends from callbacks of the event loop, where its stack is not visible.
    if kind is ServerKind.POSTGRES and "asyncpg" in sys.modules:
        return ""
    return f"this {kind} client"


def _endpoint(address: object) -> Endpoint | None:
    """Convert a socket address; to None for unnamed and abstract Unix sockets, netlink and the like."""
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
