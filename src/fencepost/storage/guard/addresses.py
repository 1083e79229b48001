"""Network endpoints, and the URLs of database servers."""

import re
import socket
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import StrEnum
from functools import cache
from typing import Self
from urllib.parse import quote, unquote

from fencepost.base.errors import ConfigError
from fencepost.base.text import add_secret, redact

MAX_PORT = 65535


class ServerKind(StrEnum):
    """A kind of database server. The values are the names that messages use."""

    POSTGRES = "PostgreSQL"
    MYSQL = "MySQL"
    REDIS = "Redis"


DEFAULT_PORTS = {ServerKind.POSTGRES: 5432, ServerKind.MYSQL: 3306, ServerKind.REDIS: 6379}
_SCHEMES = {
    "postgres": ServerKind.POSTGRES,
    "postgresql": ServerKind.POSTGRES,
    "postgis": ServerKind.POSTGRES,
    "mysql": ServerKind.MYSQL,
    "mariadb": ServerKind.MYSQL,
    "redis": ServerKind.REDIS,
    "rediss": ServerKind.REDIS,
    "valkey": ServerKind.REDIS,
    "valkeys": ServerKind.REDIS,
}
# libpq allows "?" and "#" in a password, and several hosts in a URL, so `urlsplit` cannot be used.
_URL = re.compile(
    r"""(?P<scheme>[a-z]+)(?:\+\w+)?://
    (?:(?P<user>[^/:?]*)(?::(?!\d+\?)(?P<password>[^/]*))?@)?
    (?P<hosts>[^/?@]*)
    (?:/(?P<database>[^?@]*))?
    (?:\?(?P<query>.*))?""",
    re.VERBOSE | re.IGNORECASE,
)
_HOST_AND_PORT = re.compile(r"(?:\[(?P<ipv6>[^\]]+)\]|(?P<name>[^\s:\[\]]*))(?::(?P<port>\d{0,5}))?")
_IPV6_WITHOUT_BRACKETS = re.compile(r"[\da-f]*(:[\da-f]*){2,}")
_OPTIONAL_PORT = re.compile(r"[0-9]{0,5}")

# The guard's own lookups must not be guarded, so keep the function as it is before the guard patches it.
_resolve = socket.getaddrinfo


@dataclass(frozen=True)
class Endpoint:
    """A host and a port, or the path of a Unix socket."""

    host: str
    port: int | None = None

    def __str__(self) -> str:
        if self.port is None:
            return self.host
        return f"{_bracketed(self.host)}:{self.port}"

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
    def of_postgres(cls, host: str, port: int) -> Self:
        """Return where libpq connects. A host that begins with a slash is the directory of a Unix socket."""
        if host.startswith("/"):
            return cls(f"{host.rstrip('/')}/.s.PGSQL.{port}")
        return cls(host, port)

    @property
    def is_unix(self) -> bool:
        """Whether this is the path of a Unix socket, or of a directory of them."""
        return self.host.startswith("/")

    def covers(self, other: "Endpoint") -> bool:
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
    except (OSError, UnicodeError):
        found = []
    addresses = [socket_address[0] for *_, socket_address in found]
    return frozenset([host.lower(), *addresses])


def _bracketed(host: str) -> str:
    return f"[{host}]" if ":" in host else host


@dataclass(frozen=True, repr=False)
class ServerURL:
    """The parts of a URL, decoded. ``str()`` hides the password; ``text`` includes it, for drivers."""

    kind: ServerKind
    host: str = ""
    port: int | None = None
    user: str = ""
    password: str = ""
    database: str = ""
    parameters: dict[str, str] = field(default_factory=dict)
    tls: bool = False  # for Redis; PostgreSQL has the parameter sslmode

    def __repr__(self) -> str:
        return redact(self.text)

    @classmethod
    def parse(cls, text: str) -> Self:
        """Read a URL in the syntax of libpq, SQLAlchemy or redis-py.

        Raise ``ConfigError`` if it is not valid. The message never quotes the URL, which may contain a password.
        """
        found = _URL.fullmatch(text.strip())
        if not found:
            raise ConfigError(
                "invalid URL; expected postgresql://USER:PASSWORD@HOST:PORT or redis://HOST:PORT,"
                " with any special characters in the password percent-encoded"
            )
        scheme = found["scheme"].lower()
        if scheme not in _SCHEMES:
            raise ConfigError(f"unsupported URL scheme {scheme}://; use postgresql:// or redis://")

        parts, parameters = _parts_and_parameters(found)
        return cls(
            kind=_SCHEMES[scheme],
            host=parts["host"],
            port=int(parts["port"]) if parts["port"] else None,
            user=parts["user"],
            password=parts["password"],
            database=parts["database"],
            parameters=parameters,
            tls=scheme in ("rediss", "valkeys"),
        )

    @property
    def endpoint(self) -> Endpoint:
        """Where a driver connects for this URL."""
        host = self.parameters.get("hostaddr") or self.host or "localhost"
        port = self.port or DEFAULT_PORTS[self.kind]
        return Endpoint.of_postgres(host, port) if self.kind is ServerKind.POSTGRES else Endpoint(host, port)

    @property
    def text(self) -> str:
        """The URL in its most conventional form, with the password."""
        scheme = self.kind.lower()
        if self.tls:
            scheme += "s"
        parameters = dict(self.parameters)
        if self.host.startswith("/") or "," in self.host:  # SQLAlchemy reads such hosts only from the query
            address = ""
            parameters["host"] = self.host
            if self.port:
                parameters["port"] = str(self.port)
        else:
            address = str(Endpoint(self.host, self.port)) if self.port else _bracketed(self.host)

        url = f"{scheme}://{self._login}{address}"
        if self.database or parameters:
            url += f"/{quote(self.database, safe='')}"
        if parameters:
            url += "?" + "&".join(f"{quote(name)}={quote(value, safe='/,')}" for name, value in parameters.items())
        return url

    @property
    def _login(self) -> str:
        login = quote(self.user, safe="")
        if self.password:
            login += f":{quote(self.password, safe='')}"
        return f"{login}@" if login else ""


def parse_option(option: str, text: str, *kinds: ServerKind) -> ServerURL:
    """Parse the URL that an option holds, and keep its password out of all output."""
    try:
        url = ServerURL.parse(text)
    except ConfigError as error:
        raise ConfigError(f"{option}: {error}") from None
    add_secret(url.password)
    if url.kind not in kinds:
        raise ConfigError(f"{option}: {url.kind} is not supported; use {' or '.join(kinds)}")
    return url


def _parts_and_parameters(url: re.Match[str]) -> tuple[dict[str, str], dict[str, str]]:
    """Return the decoded user, password, database, host and port of a URL, and the rest of its query."""
    parts = {name: unquote(url[name] or "") for name in ("user", "password", "database")}
    parts["host"], parts["port"] = _hosts_and_ports(url["hosts"])
    parameters = {}
    for name, value in _query_pairs(url["query"] or ""):
        if name in ("dbname", "db"):
            parts["database"] = value
        elif name in parts:  # as in libpq, the query overrides the rest of the URL
            parts[name] = value
        else:
            parameters[name] = value
    if "," in parts["host"]:  # only libpq can choose among several hosts, so pass their ports on to it
        parameters["port"] = parts["port"]
        parts["port"] = ""
    if not _OPTIONAL_PORT.fullmatch(parts["port"]):
        raise ConfigError("invalid port in the URL; expected a number")
    return parts, parameters


def _query_pairs(query: str) -> Iterator[tuple[str, str]]:
    # `parse_qsl` would turn "+" into a space, which libpq does not do.
    for pair in query.split("&"):
        if pair:
            name, _, value = pair.partition("=")
            yield unquote(name), unquote(value)


def _hosts_and_ports(text: str) -> tuple[str, str]:
    """Split ``h1:p1,h2:p2`` into ``h1,h2`` and ``p1,p2``."""
    try:
        endpoints = [Endpoint.parse(part) for part in text.split(",")]
    except ValueError as error:
        raise ConfigError(f"invalid host or port in the URL; {error}") from None
    hosts = ",".join(unquote(endpoint.host) for endpoint in endpoints)
    ports = ",".join(str(endpoint.port or "") for endpoint in endpoints)
    return hosts, ports
