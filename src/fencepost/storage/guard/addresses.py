"""The URLs of database servers."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Self
from urllib.parse import quote, unquote

from fencepost.base.errors import ConfigError
from fencepost.base.text import add_secret, redact
from fencepost.drivers.postgres import Destination, libpq_destination
from fencepost.sandbox.endpoints import POSTGRES_PORT, Endpoint, bracketed, ways_to_postgres


class ServerKind(StrEnum):
    """A kind of database server. The values are the names that messages use."""

    POSTGRES = "PostgreSQL"
    MYSQL = "MySQL"
    REDIS = "Redis"


DEFAULT_PORTS = {ServerKind.POSTGRES: POSTGRES_PORT, ServerKind.MYSQL: 3306, ServerKind.REDIS: 6379}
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
_OPTIONAL_PORT = re.compile(r"[0-9]{0,5}")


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
                "invalid URL; expected postgresql://USER:"  # in one line, it would be masked in a standalone reproducer
                "PASSWORD@HOST:PORT or redis://HOST:PORT,"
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

    def possible_endpoints(self) -> list[Endpoint]:
        """Return all that a driver may try. libpq takes what the URL leaves out from the environment."""
        if self.kind is not ServerKind.POSTGRES:
            return [self.endpoint]
        given = {"host": self.host, "port": str(self.port or ""), **self.parameters}
        alone = Destination("", "", **{name: given.get(name, "") for name in ("host", "hostaddr", "port", "service")})
        completed = libpq_destination(given)
        # Fencepost may unset the variables that override a host, and the reproducer of a worker unsets them all.
        destinations = [completed._replace(hostaddr=alone.hostaddr, service=alone.service), alone]
        if not self.host:
            destinations.append(completed)
        if self.host.startswith("/"):  # the role of a run may be admitted only over TCP
            destinations.append(alone._replace(host="localhost"))
        return list(dict.fromkeys(endpoint for each in destinations for endpoint in ways_to_postgres(each)))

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
            address = str(Endpoint(self.host, self.port)) if self.port else bracketed(self.host)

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
