"""Makes each statement that any driver sends to PostgreSQL a failpoint.

The guard sends each connection through a proxy in the process that opens it. The code in this module runs in that
proxy's threads, while the client waits in its driver.
"""

import contextlib
import re
import signal
import socket
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from time import monotonic_ns
from typing import Protocol

from fencepost.base.errors import ConfigError
from fencepost.base.patching.attributes import patched
from fencepost.drivers.errors import LOCK_NOT_AVAILABLE
from fencepost.findings.data_layers import DataLayer
from fencepost.findings.traces import CallTrace, Statement
from fencepost.postgres_proxy.address import server_address
from fencepost.postgres_proxy.exchange import Exchange
from fencepost.postgres_proxy.numbering import commits_automatically, completes_statement, is_statement
from fencepost.postgres_proxy.relay import ProxyObserver
from fencepost.postgres_proxy.routing import ProcessProxies
from fencepost.postgres_proxy.session import ProxySession
from fencepost.program.moments import PYTHON_DRIVER_WAITS
from fencepost.program.turns import COMMIT
from fencepost.sandbox.endpoints import Endpoint
from fencepost.schedules.actor import current_actor
from fencepost.storage.guard.addresses import ServerKind, ServerURL
from fencepost.storage.guard.rules import guard
from fencepost.storage.interception.base import Interceptor
from fencepost.storage.interception.failpoints import Failpoint, FailpointKind, announce_for, defer
from fencepost.storage.interception.tracing import Recording, waiting_recording, working_for
from fencepost.storage.postgres.clock import PostgresClock
from fencepost.storage.time.polling import POLL_INTERVAL_S

LOCK_TIMEOUT_MESSAGE = "canceling statement due to lock timeout"  # as PostgreSQL words it

_PSYCOPG2_REQUESTS = ("execute", "executemany", "callproc", "commit", "rollback", "copy_expert", "copy_from", "copy_to")
_ALL_SIGNALS = signal.valid_signals()
_NUMBER = re.compile(r"\d+")

Poll = Callable[[], None]


class ExchangeScheduler(Protocol):
    """The part of the PostgreSQL backend that decides when each exchange runs."""

    def connecting(self, session: ProxySession) -> None:
        """Take note that a client logs in."""

    def connected(self, session: ProxySession) -> None:
        """Take note that it has done so."""

    def exchange(self, exchange: Exchange, around: AbstractContextManager[Poll]) -> None:
        """Complete the exchange within ``around``, and poll while the server has not responded."""

    def disconnected(self, session: ProxySession) -> None:
        """Close the session, once that is the turn of its actor."""


@dataclass(frozen=True)
class _Scheduling:
    scheduler: ExchangeScheduler
    waits_for_lock: Callable[[ProxySession], bool]


class PostgresInterceptor(Interceptor, ProxyObserver):
    """Follows the statements of the code under test: announces them, records them, and keeps the clocks in step."""

    def __init__(self, clock: PostgresClock) -> None:
        self.last_session: ProxySession | None = None
        """The session that is about to send a statement, or that sent the last one. Connection faults apply to it."""
        self._clock = clock
        self._proxies = ProcessProxies(self)
        self._scheduling: _Scheduling | None = None
        self._announcing: set[ProxySession] = set()
        self._unsent: set[ProxySession] = set()
        self._unanswered: set[ProxySession] = set()
        self._about_to_commit: set[ProxySession] = set()

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        """Let the guard send connections through the proxy within the context."""
        with guard_routes_through(self._proxies):
            yield
        self.stop_proxies()

    def stop_proxies(self) -> None:
        """Break all connections, and stop the proxies of this process. The next connection starts a new one."""
        self._proxies.close()

    def scheduled(
        self, scheduler: ExchangeScheduler, waits_for_lock: Callable[[ProxySession], bool]
    ) -> AbstractContextManager[None]:
        """Pass all exchanges to a scheduler within the context. The server must not limit lock waits meanwhile.

        A statement that belongs to no actor then gets its lock timeout from the proxy.
        """
        return patched(self, "_scheduling", _Scheduling(scheduler, waits_for_lock))

    def lose_request(self, session: ProxySession) -> None:
        """Break the connection before the server receives anything more."""
        if session in self._announcing:
            self._unsent.add(session)  # not yet, or the call could fail before its statement is in the trace
        else:
            session.close()

    def lose_response(self, session: ProxySession) -> None:
        """Break the connection once the server has executed the session's current statement, or else its next one."""
        self._unanswered.add(session)

    def is_proxied(self, connection: socket.socket) -> bool:
        """Return whether a connected socket leads to a proxy of this process."""
        return any(connection.getpeername() == (each.address.host, each.address.port) for each in self._proxies.running)

    def is_busy(self) -> bool:
        """Return whether this process has sent a request that the server has not completed."""
        for proxy in self._proxies.running:
            proxy.raise_observer_error()
        return any(proxy.is_busy() for proxy in self._proxies.running)

    def backends_of_open_clients(self) -> list[int]:
        """Return the process id of the backend for each connection that this process has open."""
        sessions = [session for proxy in self._proxies.running for session in proxy.sessions]
        return [session.backend_pid for session in sessions if not session.client_has_left()]

    # The observer of the proxy

    def connecting(self, session: ProxySession) -> None:
        """Check the database once more, since a subprocess or another driver may have learned the proxy's address."""
        if storage := guard.storage_of(ServerKind.POSTGRES):
            database = session.parameters.get("database") or session.parameters.get("user", "")
            guard.check_database(ServerKind.POSTGRES, storage.endpoint, database=database)
        if scheduling := self._scheduling:
            scheduling.scheduler.connecting(session)

    def connected(self, session: ProxySession) -> None:
        if scheduling := self._scheduling:
            scheduling.scheduler.connected(session)

    def exchange(self, exchange: Exchange) -> None:
        if scheduling := self._scheduling:
            scheduling.scheduler.exchange(exchange, around=self._following(exchange))
        else:
            with self._following(exchange) as poll:
                while not exchange.wait(POLL_INTERVAL_S):
                    poll()
        if exchange.session in self._unanswered and completes_statement(exchange):
            exchange.session.close()

    def disconnected(self, session: ProxySession) -> None:
        self._unanswered.discard(session)
        self._about_to_commit.discard(session)
        if scheduling := self._scheduling:
            scheduling.scheduler.disconnected(session)
        else:
            session.close()

    @contextlib.contextmanager
    def _following(self, exchange: Exchange) -> Iterator[Poll]:
        """Announce and record an exchange that is sent within the context."""
        recording = waiting_recording()
        if exchange.is_first and is_statement(exchange):
            self._announce(exchange, recording)
        is_lost = exchange.session in self._unsent
        is_recorded = exchange.executes or is_lost  # the parameters are known only once it executes
        if is_recorded:
            _record(exchange, recording)
        if is_lost:
            self._unsent.remove(exchange.session)
            exchange.session.close()
        with self._clock.running(exchange) as run_clock_if_blocked, self._marking_commit(exchange):
            yield lambda: self._poll(exchange, run_clock_if_blocked)
        if not is_recorded and exchange.result.error:
            _record(exchange, recording)
        if recording is not None and current_actor() is not None:
            _record_completion(exchange, recording.trace)

    @contextlib.contextmanager
    def _marking_commit(self, exchange: Exchange) -> Iterator[None]:
        """Mark each automatic commit that a reproducer counts: in its own step, or else after its statement."""
        actor = current_actor()
        session = exchange.session
        if actor and exchange.is_automatic_commit and session in self._about_to_commit:
            self._about_to_commit.remove(session)
            actor.mark(COMMIT)
        is_counted = actor is not None and commits_automatically(exchange)
        yield
        if actor and is_counted and exchange.result.error is None:
            if exchange.result.in_transaction:
                self._about_to_commit.add(session)
            else:
                actor.mark(COMMIT)

    def _announce(self, exchange: Exchange, recording: Recording | None) -> None:
        self.last_session = exchange.session
        failpoint = Failpoint(FailpointKind.REQUEST, exchange.text)
        pattern = _NUMBER.sub("", exchange.sql)  # psycopg2 puts the parameters, such as the time, into the SQL
        self._announcing.add(exchange.session)
        try:
            with working_for(recording):
                announce_for(recording.thread if recording else None, failpoint, pattern)
        finally:
            self._announcing.remove(exchange.session)
        try:
            self._clock.require_control(exchange.sql)
        except ConfigError as error:
            defer(error)

    def _poll(self, exchange: Exchange, run_clock_if_blocked: Poll) -> None:
        scheduling = self._scheduling
        if scheduling is None or not scheduling.waits_for_lock(exchange.session):
            run_clock_if_blocked()
        elif current_actor() is None:  # the lock wait of an actor takes no time, and is the scheduler's to end
            exchange.cancel_as(LOCK_NOT_AVAILABLE, LOCK_TIMEOUT_MESSAGE)


def guard_routes_through(proxies: ProcessProxies) -> AbstractContextManager[None]:
    """Let the guard send the connections to the storage through these proxies within the context."""

    def start_proxy(storage: ServerURL) -> Endpoint:
        server = server_address(storage.text)
        if not storage.endpoint.is_unix:
            server = server._replace(host=storage.endpoint.host)  # `hostaddr` overrides the host
        # The proxy's threads inherit this mask. Otherwise they would accept the signals that the main thread blocks.
        previous_mask = signal.pthread_sigmask(signal.SIG_BLOCK, _ALL_SIGNALS)
        try:
            proxy = proxies.address_for(server)
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, previous_mask)
        return Endpoint(proxy.host, proxy.port)

    return guard.proxying(start_proxy)


def is_driver_return(function: object) -> bool:
    """Return whether a driver has received a result if this function returns. asyncpg has no such function."""
    if any(function is stand_in for stand_in in PYTHON_DRIVER_WAITS.values()):
        return True
    psycopg2 = sys.modules.get("psycopg2.extensions")
    if psycopg2 is None or getattr(function, "__name__", "") not in _PSYCOPG2_REQUESTS:
        return False
    return isinstance(getattr(function, "__self__", None), psycopg2.connection | psycopg2.cursor)


def _record(exchange: Exchange, recording: Recording | None) -> None:
    if recording is not None and is_statement(exchange):
        recording.add(Statement(exchange.text, DataLayer.POSTGRESQL), recording.position())


def _record_completion(exchange: Exchange, trace: CallTrace) -> None:
    """Note when the latest statement, or its automatic commit, has ended. Other actors may have run before that."""
    if not trace.events or not trace.is_complete:
        return
    event = trace.events[-1]
    if event.repeats or not isinstance(event.what, Statement):  # the event of a repetition has the time of the first
        return
    if exchange.is_automatic_commit:
        event.committed_ns = monotonic_ns()
    elif exchange.executes and is_statement(exchange):
        event.completed_ns = monotonic_ns()
