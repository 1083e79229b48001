"""Creates and drops the databases of one run, and refuses to touch any other. This works with any DB-API driver."""

import contextlib
import secrets
from pathlib import Path
from typing import Any, Protocol

from fencepost.base.errors import ConfigError
from fencepost.storage.guard.addresses import SCRATCH_PREFIX
from fencepost.storage.postgres.client import INSUFFICIENT_PRIVILEGE, Client, QueryFailed, literal
from fencepost.storage.sql.quoting import identifier

# ruff: noqa: S608 - all names are quoted

MAINTENANCE_DATABASE = "postgres"
EMPTY_TEMPLATE = "template0"  # unlike template1, it cannot have been changed by the user
SESSION_END_TIMEOUT_S = 2  # a backend exits shortly after it is signaled, or after its client closes the connection
FIRST_VERSION_WITH_STRATEGY = 150_000  # PostgreSQL 15 added CREATE DATABASE ... STRATEGY
_TEMPLATE_ENCODING = f"SELECT pg_encoding_to_char(encoding) FROM pg_database WHERE datname = '{EMPTY_TEMPLATE}'"


class Server(Protocol):
    run_name: str
    """The application name of this run's own sessions, and the prefix of all databases that it creates."""

    def connect(self) -> Any:
        """Open a DB-API connection to the maintenance database."""


def new_run_name() -> str:
    return f"fencepost_{secrets.token_hex(4)}"


class Databases:
    """The databases of one run. Their names begin with the server's ``run_name``."""

    def __init__(self, server: Server) -> None:
        self._server = server

    def name_for(self, directory: Path) -> str:
        """Return the name of the database that belongs to a directory. It is as unique as the scratch directory."""
        return f"{self._server.run_name}_{directory.parent.name.removeprefix(SCRATCH_PREFIX)}"

    def require_ours(self, connection: Any, name: str) -> None:
        """Raise ``ConfigError`` unless the connection leads to this database, and this run created it.

        Call this before anything is changed. It asks the server, since a connection pooler may pick another database.
        """
        with contextlib.closing(connection.cursor()) as cursor:
            cursor.execute("SELECT current_database()")
            (actual,) = cursor.fetchone()
        if actual != name or not name.startswith(self._server.run_name):
            raise ConfigError(f"refusing to change database {actual}: this run did not create it")

    def create(self, name: str, *, template: str, in_utf8: bool = False) -> None:
        """Create a database as a copy of ``template``, replacing any that has its name.

        With ``in_utf8``, it can hold any text, whatever the server's encoding is. That needs ``EMPTY_TEMPLATE``.
        """
        with self._client() as client:
            self._drop(client, name)
            statement = f"CREATE DATABASE {identifier(name)} TEMPLATE {identifier(template)}"
            if in_utf8 and client.query(_TEMPLATE_ENCODING) != [("UTF8",)]:
                statement += " ENCODING 'UTF8' LC_COLLATE 'C' LC_CTYPE 'C'"  # no other locale suits every encoding
            ((version,),) = client.query("SHOW server_version_num")
            if int(version) >= FIRST_VERSION_WITH_STRATEGY:
                statement += " STRATEGY FILE_COPY"  # the default writes every page to the log, which is slower
            try:
                client.query(statement)
            except QueryFailed as error:
                if error.sqlstate != INSUFFICIENT_PRIVILEGE:
                    raise
                raise ConfigError(f"cannot create a database: {error}; use a superuser in the server's URL") from None

    def drop_with_prefix(self, prefix: str) -> None:
        """Drop all databases whose names begin with ``prefix``."""
        with self._client() as client:
            names = client.query(f"SELECT datname FROM pg_database WHERE starts_with(datname, {literal(prefix)})")
            for (name,) in names:
                self._drop(client, name)

    def drop_all(self) -> None:
        """Leave nothing of this run on the server."""
        with self._client() as client:
            # The session of a check that was killed may still be creating a database, so end it first.
            client.query(
                f"SELECT pg_terminate_backend(pid, {SESSION_END_TIMEOUT_S * 1000}) FROM pg_stat_activity"
                f" WHERE application_name = {literal(self._server.run_name)} AND pid <> pg_backend_pid()"
            )
        self.drop_with_prefix(self._server.run_name)

    def _client(self) -> contextlib.closing[Client]:
        return contextlib.closing(Client(self._server.connect))

    def _drop(self, client: Client, name: str) -> None:
        if not name.startswith(self._server.run_name):
            raise ConfigError(f"refusing to drop database {name}: this run did not create it")
        client.query(f"DROP DATABASE IF EXISTS {identifier(name)} WITH (FORCE)")
