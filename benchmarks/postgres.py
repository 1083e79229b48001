"""The PostgreSQL server of the benchmark: that in FENCEPOST_DATABASE, or else a temporary one."""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass, replace

import psycopg

from benchmarks.errors import BenchmarkError
from fencepost.storage.postgres.server import (
    EMPTY_TEMPLATE,
    SERVER_VARIABLE,
    Databases,
    Server,
    choose_server,
    named_server,
)


@dataclass(frozen=True)
class Postgres:
    server: Server
    description: str

    def create(self, name: str, *, template: str | None = None) -> str:
        """Create a database, or replace the one that this run has created with that name, and return its URL."""
        prefix = f"{self.server.run_name}_"
        Databases(self.server).create(prefix + name, template=prefix + template if template else EMPTY_TEMPLATE)
        return replace(self.server.url, database=prefix + name).text


@contextlib.contextmanager
def postgres() -> Iterator[Postgres]:
    """Provide the server. The databases that are created within the context are dropped at its end."""
    server = choose_server(None)
    description = _describe(server)
    try:
        yield Postgres(server, description)
    finally:
        Databases(server).drop_all()


def _describe(server: Server) -> str:
    try:
        with contextlib.closing(server.connect()) as connection:
            query = "SELECT split_part(current_setting('server_version'), ' ', 1), current_setting('fsync')"
            version, fsync = connection.execute(query).fetchone()
    except psycopg.Error as error:
        raise BenchmarkError(f"cannot connect to PostgreSQL at {server.address}: {error}") from None
    origin = f"from {SERVER_VARIABLE}" if named_server(None) else "temporary"
    return f"PostgreSQL {version} ({origin}, fsync {fsync})"
