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
        query = request.query
        self._monitor.announce(session, "a command" if query is None else str(query))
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
