"""The PostgreSQL server that ``--database`` names. Fencepost works only in databases that it creates there."""

import re

import psycopg

from fencepost.guard import environment
from fencepost.guard.addresses import ServerURL
from fencepost.storage.postgres.server import PostgresServer

# libpq reports no SQLSTATE for a failed connection, so match the message. Any other error is worth a retry, because the
# server may still be starting, as often happens in a CI job.
_PERMANENT_ERRORS = re.compile("password|authentication|pg_hba|does not exist|invalid")


class ExternalPostgresServer(PostgresServer):
    """The user's server. Raises ``ConfigError`` if it cannot be reached."""

    def __init__(self, url: ServerURL) -> None:
        super().__init__(url)
        if url.host:
            environment.forget(*environment.OVERRIDES_OF_HOST)
        self.url = self._resolved_url()

    def _resolved_url(self) -> ServerURL:
        """Connect once, and return a URL with the host, port, user and password that libpq actually used.

        libpq takes missing parts from environment variables that the guard changes later, so record them now.
        """
        parameters = {name: value for name, value in self.url.parameters.items() if name not in ("port", "service")}
        with self._wait_for_connection() as connection:
            info = connection.info
            return ServerURL(self.url.kind, info.host, info.port, info.user, info.password or "", parameters=parameters)

    def _is_temporary(self, error: psycopg.Error) -> bool:
        return super()._is_temporary(error) and not _PERMANENT_ERRORS.search(str(error))
