"""Makes each statement that psycopg sends a failpoint."""

from collections.abc import Generator
from contextlib import AbstractContextManager, nullcontext
from typing import Any

from fencepost.drivers.base import Interceptor
from fencepost.drivers.polling import POLL_INTERVAL_S
from fencepost.drivers.postgres import Session, StatementMonitor
from fencepost.program.psycopg_patch import PsycopgRequest, intercept_psycopg


class PsycopgInterceptor(Interceptor):
    """Intercepts psycopg 3, synchronous and asynchronous."""

    def __init__(self, monitor: StatementMonitor) -> None:
        self._monitor = monitor

    def installed(self) -> AbstractContextManager[None]:
        """Patch psycopg within the context."""
        return intercept_psycopg(self._before_request)

    def _before_request(self, request: PsycopgRequest) -> AbstractContextManager[None]:
        session = Session(request.connection, request.connection.info.backend_pid)
        is_idle = request.connection.info.transaction_status.name == "IDLE"
        if request.query is None:
            self._monitor.announce(session, _transaction_command(request, is_idle=is_idle))
        else:
            begins_transaction = is_idle and not request.connection.autocommit
            self._monitor.announce(session, _query_text(request), begins_transaction=begins_transaction)
        request.steps = self._monitored(request.steps, session)
        request.options.setdefault("interval", POLL_INTERVAL_S)
        return nullcontext()

    def _monitored(self, steps: Generator[Any, Any, Any], session: Session) -> Generator[Any, Any, Any]:
        """Delegate to psycopg's generator, and poll each time that an interval has passed without any data."""
        ready = None
        with self._monitor.running(session) as poll:
            try:
                while True:
                    ready = yield steps.send(ready)
                    if not ready:  # psycopg's `Ready.NONE`
                        poll()
            except StopIteration as stop:
                return stop.value


def _query_text(request: PsycopgRequest) -> str:
    query: Any = request.query
    if isinstance(query, bytes):
        return query.decode(errors="replace")
    if hasattr(query, "as_string"):  # composed with ``psycopg.sql``
        return str(query.as_string(request.connection))
    return str(query)


def _transaction_command(request: PsycopgRequest, *, is_idle: bool) -> str | None:
    """Return the SQL of a request for which psycopg has no query text, if it has any. Only its generator tells."""
    generator: Any = request.steps
    variables = generator.gi_frame.f_locals
    owner = variables.get("self")
    is_transaction_block = hasattr(owner, "savepoint_name")  # a pipeline has generators of the same names
    match generator.__name__:
        case "_commit_gen":
            return "COMMIT"
        case "_rollback_gen":
            return "ROLLBACK"
        case "_enter_gen" if is_transaction_block:
            return "BEGIN" if is_idle else "SAVEPOINT"
        case "_exit_gen" if is_transaction_block:
            # No public attribute tells a nested block from an outermost one with a named savepoint.
            is_nested = not getattr(owner, "_outer_transaction", True)
            if variables.get("exc_val") is not None or getattr(owner, "force_rollback", False):
                return "ROLLBACK TO SAVEPOINT" if is_nested else "ROLLBACK"
            return "RELEASE SAVEPOINT" if is_nested else "COMMIT"
        case _:
            return None
