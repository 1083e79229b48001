"""The temporary server that the gate starts for itself. It may therefore crash it, and set its clock."""

import select
from concurrent.futures import ThreadPoolExecutor

import psutil

from fencepost.base.errors import ConfigError
from fencepost.storage.guard import environment
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.interception.threads import ENGINE_THREAD_PREFIX
from fencepost.storage.postgres.cluster import CONNECTION_OPTIONS, Cluster, ServerNotInstalled
from fencepost.storage.postgres.server import Server
from fencepost.storage.resources import Resources
from fencepost.storage.scratch import scratch_directory
from fencepost.storage.sql.analyzer import load_parser
from fencepost.storage.time.faketime import Faketime, provide_libfaketime
from fencepost.storage.time.server_clock import ServerClock

PROBE_TIME_S = 10**9  # in 2001, so no real clock shows it


class OwnPostgresServer(Server):
    """The server of a new ``Cluster``."""

    def __init__(self, resources: Resources, faketime: Faketime | None = None) -> None:
        environment.forget_libpq_settings()
        try:
            self._cluster = Cluster(resources, faketime.environment() if faketime else {})
        except ServerNotInstalled:
            raise ConfigError(
                "the check file needs a PostgreSQL server; run pip install 'fencepost[postgres]' to get a temporary"
                " one, or pass --database postgresql://USER@HOST:PORT"
            ) from None
        super().__init__(
            self._cluster.url, self._cluster.address, CONNECTION_OPTIONS, driver="psycopg", is_temporary=True
        )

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


def start_own_server(instruments: Instruments, resources: Resources) -> OwnPostgresServer:
    """Start the server. That is mostly waiting, so meanwhile load the SQL parser, which each fork then inherits."""
    with ThreadPoolExecutor(1, ENGINE_THREAD_PREFIX) as executor:
        executor.submit(load_parser)  # if that fails, it fails again where the parser is needed
        return _new_server(instruments, resources)


def _new_server(instruments: Instruments, resources: Resources) -> OwnPostgresServer:
    library = provide_libfaketime(resources)
    if library is None:
        return OwnPostgresServer(resources)
    # The server's directory is private and may belong to another user, so the clock's file gets a separate one.
    directory = resources.enter_context(scratch_directory())
    return OwnPostgresServer(resources, Faketime(library, directory, instruments.clock))
