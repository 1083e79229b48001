"""Makes each statement that asyncpg sends a failpoint."""

from collections.abc import Iterator
from contextlib import contextmanager

from fencepost.drivers.base import Interceptor
from fencepost.drivers.instruments import Instruments
from fencepost.drivers.polling import polling
from fencepost.drivers.postgres import Session, StatementMonitor
from fencepost.guard.imports import when_imported
from fencepost.program.asyncpg_patch import AsyncpgRequest, asyncpg_socket, intercept_asyncpg


class AsyncpgInterceptor(Interceptor):
    """Intercepts asyncpg only once the code under test imports it, because asyncpg is optional and slow to import."""

    def __init__(self, instruments: Instruments, monitor: StatementMonitor) -> None:
        self._instruments = instruments
        self._monitor = monitor

    @contextmanager
    def installed(self) -> Iterator[None]:
        """Patch asyncpg from its import to the end of the context."""
        with when_imported("asyncpg", lambda _module: intercept_asyncpg(self._around_request)):
            yield

    @contextmanager
    def _around_request(self, request: AsyncpgRequest) -> Iterator[None]:
        session = Session(asyncpg_socket(request.protocol), request.protocol.get_server_pid())
        if request.is_statement(at_prepare=self._instruments.counts_prepares):
            self._monitor.announce(session, request.query)
        with self._monitor.running(session) as poll, polling(poll):
            yield
