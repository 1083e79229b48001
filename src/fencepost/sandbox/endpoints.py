"""The places to which code can connect."""

import os
import re
import socket
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from itertools import zip_longest
from typing import Self

from fencepost.drivers.postgres import SOCKET_DIRECTORIES, Destination

MAX_PORT = 65535
POSTGRES_PORT = 5432

_HOST_AND_PORT = re.compile(r"(?:\[(?P<ipv6>[^\]]+)\]|(?P<name>[^\s:\[\]]*))(?::(?P<port>\d{0,5}))?")
_IPV6_WITHOUT_BRACKETS = re.compile(r"[\da-f]*(:[\da-f]*){2,}")
_WILDCARD_HOSTS = ("", "0.0.0.0", "::")  # noqa: S104 - nothing is bound here

# The sandbox's own lookups must not be checked, so keep the function as it is before the sandbox patches it.
_resolve = socket.getaddrinfo


@dataclass(frozen=True)
class Endpoint:
    """A host and a port, or the path of a Unix socket."""

    host: str
    port: int | None = None

    def __str__(self) -> str:
        if self.port is None:
            return self.host
        return f"{bracketed(self.host)}:{self.port}"

    @classmethod
    def parse(cls, text: str) -> Self:
        """Read ``HOST``, ``HOST:PORT``, ``[IPV6]:PORT`` or a path, or raise ``ValueError``."""
        if text.startswith("/") or _IPV6_WITHOUT_BRACKETS.fullmatch(text):
            return cls(text)
        found = _HOST_AND_PORT.fullmatch(text)
        if not found or int(found["port"] or 0) > MAX_PORT:
            raise ValueError(f"expected HOST, or HOST:PORT with a port of at most {MAX_PORT}")
        port = int(found["port"]) if found["port"] else None
        return cls(found["ipv6"] or found["name"], port)

    @classmethod
    def of_socket(cls, address: object) -> Self | None:
        """Convert a socket address. Return None for unnamed and abstract Unix sockets, netlink and the like."""
        if isinstance(address, str | bytes):
            path = os.fsdecode(address)
            return cls(os.path.abspath(path)) if path and not path.startswith("\0") else None
        if isinstance(address, tuple) and len(address) >= 2 and isinstance(address[0], str | bytes):
            host = os.fsdecode(address[0])
            return cls("localhost" if host in _WILDCARD_HOSTS else host.removeprefix("::ffff:"), address[1])
        return None

    @classmethod
    def of_postgres(cls, host: str, port: int) -> Self:
        """Return where libpq connects. A host that begins with a slash is the directory of a Unix socket."""
        if host.startswith("/"):
            return cls(f"{host.rstrip('/')}/.s.PGSQL.{port}")
        return cls(host, port)

    @property
    def is_unix(self) -> bool:
        """Whether this is the path of a Unix socket, or of a directory of them."""
        return self.host.startswith("/")

    @property
    def is_on_this_machine(self) -> bool:
        """Whether the host is the loopback interface, or the machine's own name or address."""
        if self.host in ("localhost", "::1") or re.fullmatch(r"127[.\d]+", self.host):
            return True
        return any(Endpoint(name).covers(self) for name in ("localhost", socket.gethostname()))

    def covers(self, other: Endpoint) -> bool:
        """Return whether ``other`` is this endpoint, perhaps under another name, or a part of it.

        An endpoint without a port covers all ports of its host, and a directory covers all sockets in it.
        """
        if self.is_unix or other.is_unix:
            return f"{other.host}/".startswith(f"{self.host.rstrip('/')}/")
        if self.port not in (None, other.port):
            return False
        return self.host == other.host or not _addresses(self.host).isdisjoint(_addresses(other.host))


@cache
def _addresses(host: str) -> frozenset[object]:
    """Return the name of a host and all of its IP addresses."""
    try:
        found = _resolve(host, None, type=socket.SOCK_STREAM)
    except OSError, UnicodeError:
        found = []
    addresses = [socket_address[0] for *_, socket_address in found]
    return frozenset([host.lower(), *addresses])


def bracketed(host: str) -> str:
    return f"[{host}]" if ":" in host else host


def postgres_endpoints(destination: Destination) -> Iterator[Endpoint]:
    """Yield each of the alternative servers that a destination names."""
    if destination.socket_path:
        yield Endpoint(destination.socket_path)
        return
    if destination.service:  # the service file may name any server, so use the name of the service as the host
        yield Endpoint(destination.service)
        return
    ports = destination.port.split(",")
    pairs = zip_longest(destination.hostaddr.split(","), destination.host.split(","))
    for index, (address, host) in enumerate(pairs):
        port = ports[min(index, len(ports) - 1)].strip()  # a single port applies to all hosts
        yield Endpoint.of_postgres(address or host or "localhost", int(port) if port.isdecimal() else POSTGRES_PORT)


def ways_to_postgres(destination: Destination) -> list[Endpoint]:
    """Like ``postgres_endpoints``, but add the Unix sockets that a driver tries if no host is named."""
    directories = () if destination.host or destination.hostaddr else SOCKET_DIRECTORIES
    destinations = [destination, *(destination._replace(host=directory) for directory in directories)]
    return [endpoint for each in destinations for endpoint in postgres_endpoints(each)]
