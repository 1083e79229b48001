"""The faults that can be injected into a connection to PostgreSQL."""

import select
from collections.abc import Callable
from functools import partial

import psycopg

from fencepost.drivers.postgres import HasFileno, StatementMonitor
from fencepost.program.postgres import break_connection, stop_receiving
from fencepost.storage.base import ConnectionFault, ConnectionFaultKind
from fencepost.storage.postgres.server import PostgresServer

# The errors from using a closed connection. `select` raises ValueError for a closed socket.
_CLOSED_ERRORS = (psycopg.Error, OSError, ValueError)


def connection_faults(monitor: StatementMonitor, server: PostgresServer) -> list[ConnectionFault]:
    """Return the faults, each of which affects the session that the monitor saw last."""

    def inject(fault: Callable[[HasFileno, int], None]) -> bool:
        session = monitor.last_session
        if session is None or session.socket is None:
            return False
        try:
            fault(session.socket, session.backend_pid)
        except _CLOSED_ERRORS:
            return False
        return True

    return [
        ConnectionFault(
            ConnectionFaultKind.REQUEST_LOST,
            "the statement is lost",
            partial(inject, lambda socket, _pid: break_connection(socket)),
        ),
        ConnectionFault(
            ConnectionFaultKind.RESPONSE_LOST,
            "the response is lost",
            partial(inject, lambda socket, _pid: stop_receiving(socket)),
        ),
        ConnectionFault(
            ConnectionFaultKind.SESSION_ENDED,
            "the server terminates the session",
            partial(inject, partial(_terminate, server)),
        ),
    ]


def _terminate(server: PostgresServer, socket: HasFileno, backend_pid: int) -> None:
    """Terminate the backend of a session, and wait until its client can notice."""
    with server.connect() as connection:
        # The session may be on another server, which `--allow-host` permits. On this server, the same pid may then
        # belong to an unrelated session, so also require one of this run's databases.
        terminated = connection.execute(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid = %s AND starts_with(datname, %s)",
            [backend_pid, server.run_name],
        ).fetchone()
    if terminated is None:
        raise ConnectionError("the session has already ended")
    select.select([socket], [], [])
