"""Where a PostgreSQL server listens, and how a URL says so."""

import os
from typing import NamedTuple
from urllib.parse import parse_qsl, quote, unquote, urlencode, urlsplit

from fencepost.drivers.postgres import SOCKET_DIRECTORIES

DEFAULT_POSTGRES_PORT = 5432
TLS_SETTINGS = ("sslmode", "sslrootcert", "sslcert", "sslkey")
REPLACED_URL_OPTIONS = ("host", "hostaddr", "port", "ssl", "sslnegotiation", *TLS_SETTINGS)


class ServerAddress(NamedTuple):
    """The fields are libpq's connection parameters. A ``host`` that begins with a slash is a socket's directory."""

    host: str
    port: int = DEFAULT_POSTGRES_PORT
    sslmode: str = "prefer"
    sslrootcert: str = ""
    sslcert: str = ""
    sslkey: str = ""

    @property
    def socket_path(self) -> str | None:
        """The path of the Unix socket, or None for TCP."""
        return f"{self.host}/.s.PGSQL.{self.port}" if self.host.startswith("/") else None

    def __str__(self) -> str:
        return self.socket_path or f"{self.host}:{self.port}"


def server_address(url: str) -> ServerAddress:
    """Return the server that a URL names. As in libpq, variables such as PGSSLMODE supply what it leaves out."""
    parts = urlsplit(url)
    options = dict(parse_qsl(parts.query))
    if "ssl" in options:  # asyncpg and JDBC spell it this way
        options.setdefault("sslmode", {"true": "require", "false": "disable"}.get(options["ssl"], options["ssl"]))

    def setting(name: str, in_url: object = None) -> str:
        return str(options.get(name) or in_url or os.environ.get(f"PG{name.upper()}", ""))

    if "," in parts.netloc.rpartition("@")[2] + setting("host", parts.hostname):
        raise ValueError("the URL names several PostgreSQL servers; name only one")
    port = int(setting("port", parts.port) or DEFAULT_POSTGRES_PORT)
    host = setting("hostaddr") or setting("host", unquote(parts.hostname or "")) or default_postgres_host(port)
    tls = {name: setting(name) for name in TLS_SETTINGS if setting(name)}
    if tls.get("sslrootcert") == "system":
        tls.setdefault("sslmode", "verify-full")  # as in libpq
    return ServerAddress(host, port, **tls)


def default_postgres_host(port: int) -> str:
    for directory in SOCKET_DIRECTORIES:
        if os.path.exists(str(ServerAddress(directory, port))):
            return directory
    return "localhost"


def url_with_address(url: str, address: ServerAddress) -> str:
    """Return a URL for the same user and database at a proxy. The URL's TLS settings are left to the proxy."""
    parts = urlsplit(url)
    credentials, at_sign, _ = parts.netloc.rpartition("@")
    given = parse_qsl(parts.query)
    options = [(name, value) for name, value in given if name not in REPLACED_URL_OPTIONS]
    if address.socket_path:
        location = ""
        options += [("host", address.host), ("port", str(address.port))]
    else:
        location = str(address)
        if "PGSSLMODE" in os.environ:  # only then, since some drivers reject this option
            options.append(("sslmode", "disable"))
    query = urlencode(options, safe="/", quote_via=quote)
    return f"{parts.scheme}://{credentials}{at_sign}{location}{parts.path or '/'}?{query}".removesuffix("?")
