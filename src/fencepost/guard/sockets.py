"""Guards everything that uses Python's sockets, with or without TLS.

A database is recognized when the connection is made, by the library that makes it or by the port. Failing that, it is
recognized by the first packet, before that is sent.
"""

import asyncio
import functools
import ipaddress
import os
import socket
import ssl
import sys
from collections.abc import Callable
from typing import Any

from fencepost.guard import handshakes
from fencepost.guard.addresses import DEFAULT_PORTS, Endpoint, ServerKind
from fencepost.guard.callers import calling_package
from fencepost.guard.environment import replaced_endpoint
from fencepost.guard.rules import guard

DRIVERS = {
    **dict.fromkeys(["asyncpg", "pg8000"], ServerKind.POSTGRES),
    **dict.fromkeys(["pymysql", "aiomysql", "asyncmy", "mysql", "mariadb"], ServerKind.MYSQL),
    **dict.fromkeys(["redis", "valkey", "aioredis", "coredis"], ServerKind.REDIS),
}
_KINDS_BY_PORT = {port: kind for kind, port in DEFAULT_PORTS.items()}
_names: dict[str, str] = {}
"""By IP address, the name that was resolved to it: the user knows the name."""


def install() -> None:
    sys.addaudithook(_audit)
    # There are no audit events for these: that of bind comes before the port is known.
    _wrap(socket, "getaddrinfo", _checking_lookup)
    _wrap(socket.socket, "bind", _noting_listener)
    for method in ("send", "sendall"):
        _wrap(socket.socket, method, _checking_packet)
    _wrap(socket.socket, "sendmsg", _checking_packets)
    # Below these, the bytes are encrypted. A stream may also belong to uvloop, which has sockets of its own.
    for method in ("send", "write"):
        _wrap(ssl.SSLSocket, method, _checking_packet)
    _wrap(asyncio.StreamWriter, "write", _checking_packet)
    _wrap(asyncio.StreamWriter, "writelines", _checking_packets)


def _wrap(owner: object, name: str, wrapper: Callable[[Any], Any]) -> None:
    original = getattr(owner, name)
    setattr(owner, name, functools.wraps(original)(wrapper(original)))


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event not in ("socket.connect", "socket.sendto", "socket.sendmsg") or guard.is_trusted:
        return
    if endpoint := _endpoint(arguments[1]):
        _check_connection(endpoint)


def _check_connection(endpoint: Endpoint, *, report: bool = True) -> None:
    if guard.storage and guard.storage.kind is ServerKind.REDIS and guard.is_storage(endpoint):
        return  # the common case, and any client is welcome
    package = calling_package()
    kind = DRIVERS.get(package) or _KINDS_BY_PORT.get(endpoint.port or 0)
    if replaced_endpoint(endpoint.host):
        guard.refuse_database(kind, endpoint)
    if kind:
        guard.check_database(kind, endpoint, unseen_driver=_unseen_driver(kind) if package in DRIVERS else "")
    else:
        guard.check_other(endpoint, report=report)


def _checking_lookup(getaddrinfo: Callable[..., Any]) -> Callable[..., Any]:
    def checked(host: Any, port: Any, *arguments: Any, **options: Any) -> Any:
        name = os.fsdecode(host or "")
        if _is_remote_name(name) and str(port).isdecimal() and int(port) and not guard.is_trusted:
            _check_connection(Endpoint(name, int(port)), report=False)  # the connection itself is reported
        found = getaddrinfo(host, port, *arguments, **options)
        if _is_remote_name(name):
            _names.update({address[0]: name for *_, address in found if not _is_loopback(address[0])})
        return found

    return checked


def _noting_listener(bind: Callable[..., None]) -> Callable[..., None]:
    def noted(self: socket.socket, address: Any) -> None:
        bind(self, address)
        endpoint = _endpoint(self.getsockname())
        if endpoint and not guard.is_trusted:
            is_wildcard = endpoint.host in ("0.0.0.0", "::")  # noqa: S104 - nothing is bound here
            guard.listening.add(Endpoint("localhost", endpoint.port) if is_wildcard else endpoint)

    return noted


def _checking_packet(send: Callable[..., Any]) -> Callable[..., Any]:
    def checked(self: Any, data: Any, *arguments: Any, **options: Any) -> Any:
        _check_packet(self, data)
        return send(self, data, *arguments, **options)

    return checked


def _checking_packets(send: Callable[..., Any]) -> Callable[..., Any]:
    def checked(self: Any, parts: Any, *arguments: Any) -> Any:
        parts = list(parts)
        _check_packet(self, b"".join(parts))
        return send(self, parts, *arguments)

    return checked


def _check_packet(sender: socket.socket | asyncio.StreamWriter, data: Any) -> None:
    view = memoryview(data)
    handshake = handshakes.recognize(view[: handshakes.ENOUGH_BYTES].tobytes(), view.nbytes)
    if not handshake or guard.is_trusted:
        return
    if isinstance(sender, socket.socket):
        own, peer = sender.getsockname(), sender.getpeername()
    else:
        own, peer = sender.get_extra_info("sockname"), sender.get_extra_info("peername")
    endpoint = _endpoint(peer)
    if endpoint and not _is_listener(_endpoint(own)):  # the reply of a fake Redis can look like a command
        unseen_driver = _unseen_driver(handshake.kind)
        guard.check_database(handshake.kind, endpoint, database=handshake.database, unseen_driver=unseen_driver)


def _is_listener(endpoint: Endpoint | None) -> bool:
    return bool(endpoint and any(own.covers(endpoint) for own in tuple(guard.listening)))


def _unseen_driver(kind: ServerKind) -> str:
    """The name of the driver that is connecting, unless Fencepost sees its statements."""
    if kind is ServerKind.REDIS:
        return ""
    package = calling_package()
    if package in DRIVERS:
        return "" if package == "asyncpg" else package
    # asyncpg sends from callbacks of the event loop, where its stack is not visible.
    return "" if kind is ServerKind.POSTGRES and "asyncpg" in sys.modules else f"this {kind} client"


def _endpoint(address: object) -> Endpoint | None:
    """None for what cannot leave the machine's processes: unnamed and abstract Unix sockets, netlink and the like."""
    if isinstance(address, str | bytes):
        path = os.fsdecode(address)
        return Endpoint(os.path.abspath(path)) if path and not path.startswith("\0") else None
    if isinstance(address, tuple) and len(address) >= 2 and isinstance(address[0], str | bytes):
        host = os.fsdecode(address[0]) or "localhost"
        return Endpoint(_names.get(host, host), address[1])
    return None


def _is_remote_name(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return host not in ("", "localhost")
    return False


def _is_loopback(address: str) -> bool:
    return ipaddress.ip_address(address).is_loopback
