"""Finds the server that the gate's ``--database`` names, and waits for it if it is still starting."""

from dataclasses import replace
from typing import Any

import psycopg
from psycopg.conninfo import make_conninfo
from psycopg.pq import PGconn, Ping

from fencepost.base.errors import ConfigError
from fencepost.postgres_proxy.address import server_address
from fencepost.storage.guard import environment
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.guard.rules import guard
from fencepost.storage.postgres.connection import open_connection
from fencepost.storage.postgres.server import MAINTENANCE_DATABASE, Server
from fencepost.storage.server_process import connect_when_ready

PING_TIMEOUT_S = 5


def external_server(url: ServerURL) -> Server:
    """Return the user's server. Raise ``ConfigError`` if it cannot be reached.

    libpq takes what the URL leaves out from environment variables that the guard changes later. So this connects once,
    and records the host, port, user and password that libpq has actually used.
    """
    if url.host:
        environment.forget(*environment.OVERRIDES_OF_HOST)
    parameters = {name: value for name, value in url.parameters.items() if name not in ("port", "service")}
    with _first_connection(replace(url, database=MAINTENANCE_DATABASE)) as connection:
        info = connection.info
        url = ServerURL(url.kind, info.host, info.port, info.user, info.password or "", parameters=parameters)
    return Server(url, server_address(url.text), driver="psycopg")


def _first_connection(url: ServerURL) -> Any:
    """Wait for a server that is still starting, as often happens in a CI job, but not for one that refuses us."""
    was_ready = False

    def attempt() -> Any:
        nonlocal was_ready
        try:
            return open_connection(url, {}, "psycopg")
        except psycopg.Error as error:
            if was_ready or not isinstance(error, psycopg.OperationalError):
                raise ConfigError(f"cannot connect to PostgreSQL at {url.endpoint}: {error}") from None
            was_ready = _is_ready(url)  # it may have become so only now, so try once more
            raise

    return connect_when_ready(attempt, retry_on=(psycopg.OperationalError,))


def _is_ready(url: ServerURL) -> bool:
    """Ask as pg_isready does. For a failed connection, libpq reveals no SQLSTATE, only a translated message."""
    conninfo = make_conninfo(url.text, connect_timeout=PING_TIMEOUT_S)
    with guard.trusted():
        return PGconn.ping(conninfo.encode()) not in (Ping.REJECT, Ping.NO_RESPONSE)
