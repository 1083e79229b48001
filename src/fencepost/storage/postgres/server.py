"""Fencepost's own connections to a PostgreSQL server, which is either a temporary one or the user's."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import psycopg

from fencepost.base.errors import ConfigError
from fencepost.program.postgres_admin import own_connection
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.guard.rules import guard
from fencepost.storage.postgres.databases import MAINTENANCE_DATABASE, new_run_name
from fencepost.storage.server_process import connect_when_ready

AdminConnection = psycopg.Connection[Any]
"""A connection of Fencepost's own. Open it within ``guard.trusted()``, so that it bypasses the proxy."""


class PostgresServer:
    """A server at ``url``. The database in that URL is never used."""

    def __init__(self, url: ServerURL, connection_options: Mapping[str, str] | None = None) -> None:
        self.url = url
        self.run_name = new_run_name()
        self._connection_options = connection_options or {}

    def connect(self, database: str = MAINTENANCE_DATABASE) -> AdminConnection:
        """Open a connection in autocommit mode."""
        url = replace(self.url, database=database)
        with guard.trusted():
            return own_connection(url.text, autocommit=True, application_name=self.run_name, **self._connection_options)

    def wait_until_available(self) -> None:
        """Wait until the server accepts connections. Raise ``ConfigError`` if it never will."""
        self._wait_for_connection().close()

    def _wait_for_connection(self) -> AdminConnection:
        """Open a connection as soon as the server accepts one. Raise ``ConfigError`` if it never will."""

        def attempt() -> AdminConnection:
            try:
                return self.connect()
            except psycopg.Error as error:
                if self._is_temporary(error):
                    raise  # `connect_when_ready` catches this, and tries again
                raise ConfigError(f"cannot connect to PostgreSQL at {self.url.endpoint}: {error}") from None

        return connect_when_ready(attempt, retry_on=(psycopg.OperationalError,))

    def _is_temporary(self, error: psycopg.Error) -> bool:
        """Return whether a connection that failed with this error may succeed later.

        ``ExternalPostgresServer`` overrides this to rule out errors in the user's URL, such as a wrong password.
        """
        return isinstance(error, psycopg.OperationalError)
