"""Creates and drops the databases of one run, and refuses to touch any other."""

from pathlib import Path
from typing import Any

import psycopg
from psycopg import sql

from fencepost.errors import ConfigError
from fencepost.guard.addresses import SCRATCH_PREFIX
from fencepost.storage.postgres.server import AdminConnection, PostgresServer

EMPTY_TEMPLATE = "template0"  # unlike template1, it cannot have been changed by the user
SESSION_END_TIMEOUT_S = 2  # a backend exits shortly after it is signaled, or after its client closes the connection
FIRST_VERSION_WITH_STRATEGY = 150_000  # PostgreSQL 15 added CREATE DATABASE ... STRATEGY


class Databases:
    """The databases of one run. Their names begin with the server's ``run_name``."""

    def __init__(self, server: PostgresServer) -> None:
        self._server = server

    def name_for(self, directory: Path) -> str:
        """Return the name of the database that belongs to a directory. It is as unique as the scratch directory."""
        return f"{self._server.run_name}_{directory.parent.name.removeprefix(SCRATCH_PREFIX)}"

    def require_ours(self, connection: psycopg.Connection[Any], name: str) -> None:
        """Raise ``ConfigError`` unless the connection leads to this database, and this run created it.

        Call this before anything is changed. It asks the server, since a connection pooler may pick another database.
        """
        ((actual,),) = connection.execute("SELECT current_database()").fetchall()
        if actual != name or not name.startswith(self._server.run_name):
            raise ConfigError(f"refusing to change database {actual}: this run did not create it")

    def create(self, name: str, *, template: str) -> None:
        """Create a database as a copy of ``template``, replacing any that has its name."""
        with self._server.connect() as connection:
            self._drop(connection, name)
            statement = sql.SQL("CREATE DATABASE {} TEMPLATE {}").format(sql.Identifier(name), sql.Identifier(template))
            if connection.info.server_version >= FIRST_VERSION_WITH_STRATEGY:
                statement += sql.SQL(" STRATEGY FILE_COPY")  # the default writes every page to the log, which is slower
            try:
                connection.execute(statement)
            except psycopg.errors.InsufficientPrivilege as error:
                raise ConfigError(f"cannot create a database: {error}; use a superuser in the --database URL") from None

    def drop_with_prefix(self, prefix: str) -> None:
        """Drop all databases whose names begin with ``prefix``."""
        with self._server.connect() as connection:
            names = connection.execute("SELECT datname FROM pg_database WHERE starts_with(datname, %s)", [prefix])
            for (name,) in names.fetchall():
                self._drop(connection, name)

    def drop_all(self) -> None:
        """Leave nothing of this run on the server."""
        with self._server.connect() as connection:
            # The session of a check that was killed may still be creating a database, so end it first.
            connection.execute(
                "SELECT pg_terminate_backend(pid, %s) FROM pg_stat_activity"
                " WHERE application_name = %s AND pid <> pg_backend_pid()",
                [SESSION_END_TIMEOUT_S * 1000, self._server.run_name],
            )
        self.drop_with_prefix(self._server.run_name)

    def _drop(self, connection: AdminConnection, name: str) -> None:
        if not name.startswith(self._server.run_name):
            raise ConfigError(f"refusing to drop database {name}: this run did not create it")
        connection.execute(sql.SQL("DROP DATABASE IF EXISTS {} WITH (FORCE)").format(sql.Identifier(name)))
