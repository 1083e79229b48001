"""Answers the look-ups of the machine's own name with loopback, as a middleware or a logger makes them.

No name server is asked. The sandbox still stops every other look-up, and a connection to an address from here.
"""

import _socket
import posix
import socket
from collections.abc import Callable

from fencepost.base.patching.attributes import patch_permanently

FULL_NAME = "localhost.localdomain"

_IPV4 = "127.0.0.1"
_IPV6 = "::1"
_LOOPBACK = frozenset({_IPV4, _IPV6, "localhost"})
_PROTOCOLS = {socket.SOCK_STREAM: socket.IPPROTO_TCP, socket.SOCK_DGRAM: socket.IPPROTO_UDP, socket.SOCK_RAW: 0}
_ORIGINALS: dict[str, Callable[..., object]] = {"getaddrinfo": _socket.getaddrinfo, "getnameinfo": _socket.getnameinfo}
"""As globals of this module, they would be replaced, too."""

_Host = str | bytes | None
_Port = str | bytes | int | None
_HostEntry = tuple[str, list[str], list[str]]


def answer_own_name() -> dict[object, object]:
    """Answer ``getfqdn`` from now on, and return the other answers for ``patch_all_modules``, which spares mocks."""
    # A Message-ID needs this name. For another host, the original would ask a name server.
    patch_permanently(socket, "getfqdn", lambda name="": name or FULL_NAME)
    return {
        _socket.gethostbyname: _answering(_socket.gethostbyname, lambda: _IPV4),
        _socket.gethostbyname_ex: _answering(_socket.gethostbyname_ex, _host_entry),
        _socket.gethostbyaddr: _answering(_socket.gethostbyaddr, _host_entry),
        _socket.getaddrinfo: _getaddrinfo,
        _socket.getnameinfo: _getnameinfo,
    }


def _answering(original: Callable[[str], object], answer: Callable[[], object]) -> Callable[[str], object]:
    return lambda host: answer() if _is_own(host) else original(host)


def _host_entry() -> _HostEntry:
    return FULL_NAME, [], [_IPV4]


def _getaddrinfo(
    host: _Host,
    port: _Port,
    family: int = 0,
    type: int = 0,  # noqa: A002 - the name in the original
    proto: int = 0,
    flags: int = 0,
) -> object:
    # With a port, `localhost` is the first step to a connection, for which the sandbox should name that host.
    if not _is_own(host) or (port and _name_of(host) in _LOOPBACK):
        return _ORIGINALS["getaddrinfo"](host, port, family, type, proto, flags)
    address: tuple[object, ...]
    if family == socket.AF_INET6 or _name_of(host) == _IPV6:
        family = socket.AF_INET6
        address = (_IPV6, _port_number(port), 0, 0)
    else:
        family = socket.AF_INET
        address = (_IPV4, _port_number(port))
    name = FULL_NAME if flags & socket.AI_CANONNAME else ""
    return [
        (family, kind, protocol, name, address)
        for kind, protocol in _PROTOCOLS.items()
        if type in (0, kind) and proto in (0, protocol)
    ]


def _getnameinfo(address: tuple[str, int], flags: int) -> object:
    host, port = address[:2]
    if not _is_own(host):
        return _ORIGINALS["getnameinfo"](address, flags)
    return host if flags & socket.NI_NUMERICHOST else FULL_NAME, str(port)


def _is_own(host: _Host) -> bool:
    own = posix.uname().nodename.lower()  # a test may mock `gethostname`
    return _name_of(host) in {own, own.partition(".")[0], FULL_NAME, *_LOOPBACK}


def _name_of(host: _Host) -> str:
    name = host.decode(errors="replace") if isinstance(host, bytes) else str(host)
    return name.lower()


def _port_number(port: _Port) -> int:
    service = port.decode() if isinstance(port, bytes) else str(port or 0)
    return int(service) if service.isdecimal() else socket.getservbyname(service)
