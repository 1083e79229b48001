"""The PostgreSQL server that ``--database`` names. Fencepost works only in databases that it creates there."""

import psycopg
from psycopg.conninfo import make_conninfo
from psycopg.pq import PGconn, Ping

from fencepost.storage.guard import environment
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.guard.rules import guard
from fencepost.storage.postgres.databases import MAINTENANCE_DATABASE
from fencepost.storage.postgres.server import PostgresServer

PING_TIMEOUT_S = 5


class ExternalPostgresServer(PostgresServer):
    """The user's server. Raises ``ConfigError`` if it cannot be reached."""

    def __init__(self, url: ServerURL) -> None:
        super().__init__(url)
        self._has_connected = False
        self._was_ready = False
        if url.host:
            environment.forget(*environment.OVERRIDES_OF_HOST)
        self.url = self._resolved_url()
        self._has_connected = True

    def _resolved_url(self) -> ServerURL:
        """Connect once, and return a URL with the host, port, user and password that libpq actually used.

        libpq takes missing parts from environment variables that the guard changes later, so record them now.
        """
        parameters = {name: value for name, value in self.url.parameters.items() if name not in ("port", "service")}
        with self._wait_for_connection() as connection:
            info = connection.info
            return ServerURL(self.url.kind, info.host, info.port, info.user, info.password or "", parameters=parameters)

    def _is_temporary(self, error: psycopg.Error) -> bool:
        """Wait for a server that is still starting, as often happens in a CI job, but not for one that refuses us."""
        if not super()._is_temporary(error):
            return False
        if self._has_connected:  # so the URL is right
            return True
        if self._was_ready:
            return False
        self._was_ready = self._is_ready()  # it may have become so only now, so try once more
        return True

    def _is_ready(self) -> bool:
        """Ask as pg_isready does. For a failed connection, libpq reveals no SQLSTATE, only a translated message."""
        conninfo = make_conninfo(self.url.text, dbname=MAINTENANCE_DATABASE, connect_timeout=PING_TIMEOUT_S)
        with guard.trusted():
            return PGconn.ping(conninfo.encode()) not in (Ping.REJECT, Ping.NO_RESPONSE)
