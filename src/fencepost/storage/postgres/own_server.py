"""A temporary PostgreSQL server that Fencepost starts, and may therefore crash."""

import select

import psutil

from fencepost.drivers.server_clock import ServerClock
from fencepost.errors import ConfigError
from fencepost.guard import environment
from fencepost.storage.faketime import Faketime
from fencepost.storage.postgres.cluster import CONNECTION_OPTIONS, Cluster, ServerNotInstalled
from fencepost.storage.postgres.server import PostgresServer
from fencepost.storage.resources import Resources

PROBE_TIME_S = 10**9  # in 2001, so no real clock shows it


class OwnPostgresServer(PostgresServer):
    """The server of a new ``Cluster``, for the gate."""

    def __init__(self, resources: Resources, faketime: Faketime | None = None) -> None:
        environment.forget_libpq_settings()
        try:
            self._cluster = Cluster(resources, faketime.environment() if faketime else {})
        except ServerNotInstalled:
            raise ConfigError(
                "the check file needs a PostgreSQL server; run pip install 'fencepost[postgres]' to get a temporary"
                " one, or pass --database postgresql://USER@HOST:PORT"
            ) from None
        super().__init__(self._cluster.url, CONNECTION_OPTIONS)

        self.clock: ServerClock | None = None
        """The server's clock, if it can be set."""
        if faketime is not None and self._follows(faketime.clock):
            self.clock = faketime.clock

    def crash(self) -> None:
        """Kill one backend. PostgreSQL then ends all others, and recovers from its write-ahead log."""
        with self.connect() as victim, self.connect() as witness:
            backend = psutil.Process(victim.info.backend_pid)
            if backend.ppid() != self._cluster.process.pid:
                raise ConfigError(
                    f"refusing to kill process {backend.pid}: it is not a backend of the temporary server"
                )
            backend.kill()
            select.select([witness], [], [])  # wait until the server notices, and ends the other sessions

    def _follows(self, clock: ServerClock) -> bool:
        """Find out whether setting the clock has any effect on the server."""
        with self.connect() as connection:
            clock.freeze_at(PROBE_TIME_S * 10**9)
            ((server_time_s,),) = connection.execute("SELECT extract(epoch FROM now())::float").fetchall()
            clock.shift(0)
        return bool(abs(server_time_s - PROBE_TIME_S) < 1)
