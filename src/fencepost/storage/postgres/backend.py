"""Makes each statement that passes through the proxy a step of the current actor."""

import contextlib
import threading
import weakref
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace

from fencepost.postgres_proxy.exchange import CONNECTION_FAILURE, Exchange
from fencepost.postgres_proxy.pool import SessionPool
from fencepost.postgres_proxy.relay import ProxyObserver
from fencepost.postgres_proxy.session import ProxySession, TransactionStatus
from fencepost.schedules.actor import Actor, current_actor
from fencepost.schedules.executions import Gap, Refusal, Response
from fencepost.schedules.footprints import OPAQUE
from fencepost.storage.postgres.analyzer_cache import AnalyzerCache
from fencepost.storage.postgres.connection import Query
from fencepost.storage.postgres.waits import LOOK_INTERVAL_S, StatementInServer
from fencepost.storage.sql.analyzer import load_parser
from fencepost.storage.sql.catalog import Catalog
from fencepost.storage.sql.effects import Control, ControlVerb, Effects, Isolation, StatementDetails
from fencepost.storage.sql.transactions import Completion, ConnectionState, before_request

Around = AbstractContextManager[Callable[[], None]]
"""Entered when a statement may be sent, and left when it has completed. What it yields is called while it runs."""

AUTOMATIC_COMMIT = "COMMIT -- automatic"
CLOSED_IN_TRANSACTION = "ROLLBACK -- the connection is closed"
CLOSED = "-- the connection is closed"
LEFT_OPEN = "ROLLBACK -- the transaction is left open"
ROLL_BACK_UNNOTICED = "ROLLBACK AND CHAIN"
"""Rolls back, and begins a new transaction. The driver believes that it still has one, and will send no BEGIN."""

_REFUSALS = {
    "23505": Refusal.UNIQUE_VIOLATION,
    "23P01": Refusal.UNIQUE_VIOLATION,  # of an exclusion constraint
    "40001": Refusal.SERIALIZATION_FAILURE,
    "40P01": Refusal.DEADLOCK,
    "55P03": Refusal.LOCK_NOT_AVAILABLE,
}


@dataclass(eq=False, slots=True)
class _Connection:
    """A session that an actor has used in this execution."""

    session: ProxySession
    state: ConnectionState
    owner: Actor
    """The actor that used it last. A pool may pass it on to another."""
    is_in_use: bool = False
    is_shared: bool = False
    """Whether several actors have used one of its transactions, so that each saw what the other had not committed."""
    is_kept_open: bool = False
    """Whether the client has gone, and it is up to the owner to close the server's side."""
    prepared: str | None = None
    """The statement that the owner's latest step has prepared. Executing it belongs to the same step."""
    has_waited: bool = False
    """Whether its current statement has waited for a lock."""

    @property
    def may_hold_locks(self) -> bool:
        return bool(self.state.close())


class PostgresBackend(ProxyObserver):
    """The observer of a proxy, and a ``Backend``. Outside of an execution, it lets all statements pass.

    ``query`` must bypass the proxy, and work in each process in which an actor runs. With ``ends_transactions``, a
    transaction that an actor leaves open is rolled back, as a server does at the end of a request. For
    ``generated_ids``, see ``Analyzer``.

    With ``commits_rows_at_once``, a statement that writes a single row in autocommit mode is one step, not two. That
    saves many schedules, and leaves out those in which another actor waits for that row or overtakes its new id.

    With ``pool``, the server's side of a connection serves further ones, as long as each statement on it is known to
    leave nothing that a reset would miss.

    With ``catalog``, the schema is not read before a statement has changed it.
    """

    def __init__(
        self,
        query: Query,
        *,
        ends_transactions: bool = False,
        generated_ids: Mapping[str, range] | None = None,
        commits_rows_at_once: bool = False,
        pool: SessionPool | None = None,
        catalog: Catalog | None = None,
    ) -> None:
        self._query = query
        self._pool = pool
        self._ends_transactions = ends_transactions
        self._commits_rows_at_once = commits_rows_at_once
        self._analyzer_cache = AnalyzerCache(query, generated_ids, catalog)
        self._connections: dict[ProxySession, _Connection] = {}
        self._finished: weakref.WeakSet[Actor] = weakref.WeakSet()
        self._busy: set[ProxySession] = set()  # those for which the server works, apart from steps that are paused
        self._lock = threading.Lock()

    def prepare(self) -> Catalog:
        """Do now what the first statement would otherwise do, in each fork again. Return the current catalog."""
        load_parser()
        return self._analyzer_cache.analyzer().catalog

    def learn_from(self, earlier: PostgresBackend) -> None:
        """Give statements the footprints that they had with an earlier backend, so that a search can go on."""
        self._analyzer_cache.analyzer().learn_from(earlier._analyzer_cache.analyzer())

    def forget_catalog(self) -> None:
        """Take note that the schema may have been changed, other than through the proxy."""
        self._analyzer_cache.forget()

    def sessions_of_actors(self) -> list[ProxySession]:
        """Return the sessions of the actors that have not finished."""
        with self._lock:
            return list(self._connections)

    # As an observer, in the thread of each connection

    def connecting(self, session: ProxySession) -> None:
        self._busy.add(session)
        session.pool = self._pool

    def connected(self, session: ProxySession) -> None:
        self._busy.discard(session)

    def disconnected(self, session: ProxySession) -> None:
        """Close the session, unless that would release an actor's locks. It is then left to ``catch_up``."""
        self._busy.discard(session)
        with self._lock:
            connection = self._connections.get(session)
            if connection and connection.owner.is_controlled and connection.may_hold_locks:
                connection.is_kept_open = True
                return
            self._connections.pop(session, None)
        session.close()

    def exchange(self, exchange: Exchange, around: Around | None = None) -> None:
        around = around or contextlib.nullcontext(lambda: None)
        actor = current_actor()
        if actor is None:
            exchange.session.pool = None  # the statement is not analyzed
            self._pass(exchange, around)
            self._analyzer_cache.note(exchange.session, exchange.sql, None)
            return
        with self._using(exchange.session, actor) as connection:
            self._control(exchange, connection, around)

    # As a backend, in a thread that works for the actor

    def catch_up(self, actor: Actor, *, finished: bool) -> None:
        for connection in self._connections_of(actor):
            if connection.prepared is not None:  # preparing alone has taken locks, and perhaps the snapshot
                connection.prepared = None
                actor.touch({OPAQUE})
        for connection in self._connections_of(actor):
            if connection.is_in_use:
                continue
            if connection.session.client_has_left():
                self._close(connection)
            elif finished and self._ends_transactions and connection.session.in_transaction:
                self._roll_back(connection)
        if finished:
            with self._lock:
                self._finished.add(actor)
            for connection in self._connections_of(actor):
                self._release(connection)

    def resume(self, actor: Actor) -> None:
        """Do nothing: the server notices what other actors have done."""

    def is_busy(self) -> bool:
        return bool(self._busy)

    # Statements

    def _control(self, exchange: Exchange, connection: _Connection, around: Around) -> None:
        actor = connection.owner
        if connection.prepared == exchange.sql:
            self._execute(exchange, connection, around)
            return
        effects = self._effects(exchange)
        if connection.state.is_step(effects):
            actor.touch(before_request(effects))
            # Parse takes locks and the snapshot, so the step begins even before a statement that is only prepared.
            with actor.step(_label(exchange)):
                connection.has_waited = False
                self._execute(exchange, connection, around)
        else:
            self._pass(exchange, around)
            if exchange.executes or exchange.result.error is not None:
                self._complete(exchange, connection, effects, waited=False)

    def _execute(self, exchange: Exchange, connection: _Connection, around: Around) -> None:
        actor = connection.owner
        effects = self._effects(exchange)  # only now, since another actor may have changed the schema
        connection.prepared = None
        # Within a transaction block, only a script can commit. A procedure that tries to fails.
        hides_commit = effects.may_commit and (bool(effects.controls) or not exchange.session.in_transaction)
        with around as poll:
            self._send(exchange, connection, effects, poll)

        result = exchange.result
        if connection.is_shared or result.sqlstate == CONNECTION_FAILURE:  # a lost statement may have been committed
            actor.touch({OPAQUE})
        if not exchange.executes and result.error is None:
            connection.prepared = exchange.sql
            return
        if hides_commit:
            actor.note_gap(Gap.HIDDEN_COMMIT)
        details = self._complete(exchange, connection, effects, waited=connection.has_waited)
        refusal = _REFUSALS.get(result.sqlstate or "")
        actor.respond(Response(result.summary, result.error, refusal, details, text=_label(exchange)))

    def _send(self, exchange: Exchange, connection: _Connection, effects: Effects, poll: Callable[[], None]) -> None:
        """Return when the statement has completed. If it has to wait for a lock, other actors run in the meantime."""
        statement = StatementInServer(exchange, self._query)
        with self._working_for(exchange.session):
            exchange.send(hold_commit=not effects.is_atomic)
            blockers = statement.blockers(poll)
        if blockers:
            connection.has_waited = True
            connection.owner.touch(connection.state.block(effects))
            connection.owner.wait_in_server(statement, blockers)
            _wait(exchange, poll)  # if the execution has been abandoned, the statement may still be blocked

    def _pass(self, exchange: Exchange, around: Around) -> None:
        with self._working_for(exchange.session), around as poll:
            _wait(exchange, poll)

    def _complete(
        self, exchange: Exchange, connection: _Connection, effects: Effects, *, waited: bool
    ) -> StatementDetails:
        result = exchange.result
        _, _, count = result.tag.rpartition(" ")
        completion = Completion(
            in_transaction=result.in_transaction,
            failed=result.error is not None,
            waited=waited,
            rows=int(count) if count.isdecimal() else None,
        )
        footprint, details = connection.state.complete(effects, completion)
        connection.owner.touch(footprint)
        self._analyzer_cache.note(exchange.session, exchange.sql, effects)
        return details

    def _effects(self, exchange: Exchange) -> Effects:
        with self._working_for(exchange.session):
            effects = self._analyzer_cache.analyzer().effects(exchange.text)
        if effects.is_opaque or effects.outlasts_discard:
            exchange.session.pool = None
        if self._commits_rows_at_once and effects.is_single_row and not effects.is_opaque:
            return replace(effects, is_atomic=True)
        return effects

    @contextlib.contextmanager
    def _working_for(self, session: ProxySession) -> Iterator[None]:
        self._busy.add(session)
        try:
            yield
        finally:
            self._busy.discard(session)

    # Connections

    @contextlib.contextmanager
    def _using(self, session: ProxySession, actor: Actor) -> Iterator[_Connection]:
        connection = self._connections.get(session)
        if connection is None:
            with self._working_for(session):
                connection = _Connection(session, _state_of(session), actor)
        elif connection.owner is not actor and session.in_transaction:
            connection.is_shared = True
        with self._lock:
            connection.owner = actor
            connection.is_in_use = True
            if actor not in self._finished:  # the thread of a pool may ping a connection just as the actor finishes
                self._connections[session] = connection
        try:
            yield connection
        finally:
            connection.is_in_use = False

    def _connections_of(self, actor: Actor) -> list[_Connection]:
        with self._lock:
            return [connection for connection in self._connections.values() if connection.owner is actor]

    def _close(self, connection: _Connection) -> None:
        """Close the session of a client that has left, as a step if it holds locks.

        A client does not wait until the server has released its locks, so they would otherwise end at any time.
        """
        if connection.may_hold_locks:
            with _ending(connection, CLOSED_IN_TRANSACTION if connection.session.in_transaction else CLOSED):
                connection.session.close()
        self._release(connection)

    def _roll_back(self, connection: _Connection) -> None:
        session = connection.session
        if connection.may_hold_locks:
            with _ending(connection, LEFT_OPEN):
                session.query(ROLL_BACK_UNNOTICED)
        elif session.status is TransactionStatus.FAILED or not connection.owner.is_controlled:
            session.query(ROLL_BACK_UNNOTICED)  # without control, it may have taken locks unseen
        else:
            return  # it affects no actor, and may belong to a pool that is setting up the connection
        self._analyzer_cache.rolled_back(session)

    def _release(self, connection: _Connection) -> None:
        """Forget a session, so that each execution begins with the same knowledge of it."""
        with self._lock:
            self._connections.pop(connection.session, None)
        if connection.is_kept_open:
            connection.session.close()


@contextlib.contextmanager
def _ending(connection: _Connection, text: str) -> Iterator[None]:
    """Take a step that ends the transaction of a connection."""
    actor = connection.owner
    footprint = connection.state.close()
    with actor.step(text):
        yield
        rollback = Effects(controls=(Control(ControlVerb.ROLLBACK),))
        _, details = connection.state.complete(rollback, Completion(in_transaction=False))
        actor.touch(footprint)
        actor.respond(Response(details=details))


def _state_of(session: ProxySession) -> ConnectionState:
    """Ask the server about a session. SHOW takes no snapshot, so it does not affect an open transaction."""
    if session.status is TransactionStatus.FAILED:  # it cannot be asked, so assume the level with the most conflicts
        return ConnectionState(Isolation.SERIALIZABLE)
    state = ConnectionState(_show_isolation(session, "default_transaction_isolation"))
    if session.in_transaction:
        begin = Control(ControlVerb.BEGIN, _show_isolation(session, "transaction_isolation"))
        state.complete(Effects(controls=(begin,)), Completion(in_transaction=True))
    return state


def _show_isolation(session: ProxySession, setting: str) -> Isolation:
    ((level,),) = session.query(f"SHOW {setting}")
    return Isolation.parse(str(level))


def _label(exchange: Exchange) -> str:
    return AUTOMATIC_COMMIT if exchange.is_automatic_commit else exchange.text


def _wait(exchange: Exchange, poll: Callable[[], None]) -> None:
    while not exchange.wait(LOOK_INTERVAL_S):
        poll()
