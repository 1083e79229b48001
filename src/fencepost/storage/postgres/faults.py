"""The faults that can be injected into a connection to PostgreSQL."""

from collections.abc import Callable
from functools import partial

from fencepost.postgres_proxy.session import ProxySession
from fencepost.storage.base import ConnectionFault, ConnectionFaultKind
from fencepost.storage.postgres.interceptor import PostgresInterceptor
from fencepost.storage.postgres.server import Server


def connection_faults(interceptor: PostgresInterceptor, server: Server) -> list[ConnectionFault]:
    """Return the faults, each of which affects the session that the interceptor saw last."""

    def inject(fault: Callable[[ProxySession], None]) -> bool:
        session = interceptor.last_session
        if session is None or session.client_has_left():
            return False
        fault(session)
        return True

    return [
        ConnectionFault(
            ConnectionFaultKind.REQUEST_LOST,
            "the statement is lost",
            partial(inject, interceptor.lose_request),
        ),
        ConnectionFault(
            ConnectionFaultKind.RESPONSE_LOST,
            "the response is lost",
            partial(inject, interceptor.lose_response),
        ),
        ConnectionFault(
            ConnectionFaultKind.SESSION_ENDED,
            "the server terminates the session",
            partial(inject, partial(_terminate, server)),
        ),
    ]


def _terminate(server: Server, session: ProxySession) -> None:
    """Terminate the backend of a session. It handles the signal before it reads another statement."""
    with server.connect() as connection:
        # The backend may have exited, and its pid may belong to an unrelated session by now.
        connection.execute(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid = %s AND starts_with(datname, %s)",
            [session.backend_pid, server.run_name],
        )
