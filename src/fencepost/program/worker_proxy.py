"""Puts a failpoint after each statement that a worker process sends to PostgreSQL, with whichever driver.

The failpoint is in the proxy, which holds the response back. The worker's other threads and tasks keep running.
"""

import atexit
import contextlib
import os
import re
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from fencepost.deployment.failpoints import THIS_WORKER_PROCESS, StatementCaller, report_failpoint
from fencepost.deployment.protocol import Board, FailpointResponse, WorkerFailpointKind
from fencepost.deployment.statement_labels import TransactionLabels, is_subscription, without_leading_comments
from fencepost.postgres_proxy.exchange import Exchange
from fencepost.postgres_proxy.numbering import is_statement
from fencepost.postgres_proxy.proxy import OPEN_PROXIES
from fencepost.postgres_proxy.relay import ProxyObserver
from fencepost.postgres_proxy.routing import ProcessProxies, routed_connections
from fencepost.postgres_proxy.session import ProxySession
from fencepost.program.worker_startup import abort_worker_on_error

CURSOR_DECLARATION = re.compile(r'\ADECLARE "[^"]*" [A-Z ]*?CURSOR [A-Z ]*?FOR ')
"""What a driver puts before the query of a named cursor. The name may be generated, so it is no part of the label."""


class SentStatement(NamedTuple):
    exchange: Exchange
    label: str
    sent_at: float


class WorkerObserver(ProxyObserver):
    """Reports each statement that has succeeded. A batch that repeats one, such as ``executemany``, counts once."""

    def __init__(
        self, board: Board, find_caller: Callable[[Exchange], StatementCaller | None] = lambda _exchange: None
    ) -> None:
        self._board = board
        self._find_caller = find_caller
        self._labels = TransactionLabels()
        self._batches: dict[ProxySession, SentStatement] = {}  # statements that the next exchange may repeat
        self._listeners: set[ProxySession] = set()

    def exchange(self, exchange: Exchange) -> None:
        with abort_worker_on_error():
            batch = self._batches.pop(exchange.session, None)
            if batch and batch.exchange.sql != exchange.sql:
                self._report(batch)
                batch = None
            if not exchange.executes or not is_statement(exchange):
                return
            label = self._labels.label(CURSOR_DECLARATION.sub("", exchange.sql), exchange.session)
            statement = SentStatement(exchange, label, batch.sent_at if batch else time.monotonic())
            if exchange.result.error or not label:
                return
            if is_subscription(label):
                self._listeners.add(exchange.session)
            if exchange.has_successor:
                self._batches[exchange.session] = statement
            else:
                self._report(statement)

    def disconnected(self, session: ProxySession) -> None:
        self._batches.pop(session, None)
        self._listeners.discard(session)
        session.close()

    def _report(self, statement: SentStatement) -> None:
        exchange, label, sent_at = statement
        caller = self._find_caller(exchange)
        if caller is None or not caller.is_implicit:
            THIS_WORKER_PROCESS.on_step(WorkerFailpointKind.STATEMENT, without_leading_comments(exchange.text), caller)
        if self._board.reports_statements:
            response = report_failpoint(WorkerFailpointKind.STATEMENT, label, sent_at=sent_at, caller=caller)
            if response is FailpointResponse.LOSE_RESULT:
                # An outage would also break the connections that only listen, and they have no failpoints.
                own_sessions = {session for proxy in list(OPEN_PROXIES) for session in proxy.sessions}
                for session in {exchange.session} | (own_sessions & self._listeners):
                    session.close()


@contextlib.contextmanager
def failpoints_in_postgres(board: Board) -> Iterator[None]:
    """Report the statements for the database in ``DATABASE_URL``."""
    with routed_connections(os.environ["DATABASE_URL"], WorkerObserver(board)) as proxies:
        close_after_exit_handlers(proxies)
        yield


def close_after_exit_handlers(proxies: ProcessProxies) -> None:
    """Call this before the worker's code runs. Python then stops all threads, and a finalizer would wait forever."""
    atexit.register(proxies.close)
