"""Makes each statement of ``sqlite3`` a step of the current actor."""

import _sqlite3
import contextlib
import gc
import sqlite3
import sys
import weakref
from collections.abc import Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from weakref import WeakValueDictionary

from fencepost.sandbox.databases import OPENS_FILE, STATEMENT_EVENT
from fencepost.schedules.actor import Actor, Backend, current_actor
from fencepost.schedules.footprints import OPAQUE
from fencepost.storage.sql.analyzer import Analyzer
from fencepost.storage.sql.effects import Effects
from fencepost.storage.sqlite import data
from fencepost.storage.sqlite.calls import CallHandler, Fetch, SqliteCall, routed_to
from fencepost.storage.sqlite.connections import RoutedConnection, is_open, query_unseen, reset
from fencepost.storage.sqlite.locks import Lock
from fencepost.storage.sqlite.responses import Responder, is_busy_error
from fencepost.storage.sqlite.schema_changes import has_nothing_to_do, schema_version
from fencepost.storage.sqlite.session import Attempt, SqliteSession
from fencepost.storage.sqlite.statements import Classification, StatementKind, classify, with_literals


@dataclass(frozen=True, slots=True)
class AnalyzedFile:
    path: str
    """As SQLite reports it: absolute, and without symbolic links."""
    analyzer: Analyzer


@contextlib.contextmanager
def scheduled_sqlite() -> Iterator[SqliteBackend]:
    """Yield the backend for all connections that a ``SqliteInterceptor`` has opened, or opens within the context."""
    backend = SqliteBackend()
    with routed_to(backend):
        yield backend


class SqliteBackend(Backend, CallHandler):
    """A fetch is no step: the lock that it releases counts for the actor's latest step.

    So a query that is fetched at once is atomic, and one that is still unfinished at the next step keeps its lock.
    """

    def __init__(self) -> None:
        self.analyzed: AnalyzedFile | None = None
        """The database whose statements conflict by rows. In any other, a commit conflicts with every read."""
        self.leftovers = _Leftovers()
        self._unpublished: set[SqliteSession] = set()
        self._responder: Responder | None = None  # for the latest step
        # The garbage collector would end these transactions at a time that no schedule repeats.
        self._in_transaction: dict[SqliteSession, RoutedConnection] = {}

    # For the actor

    def catch_up(self, actor: Actor, *, finished: bool) -> None:
        self._responder = None
        if finished:
            self._collect_abandoned_connections(actor)
        while self._unpublished:
            actor.touch(self._unpublished.pop().locks.publish())

    def resume(self, actor: Actor) -> None:
        """Do nothing: the locks of other actors show when SQLite calls the busy handler."""

    def _collect_abandoned_connections(self, actor: Actor) -> None:
        sessions = [session for session in list(self._in_transaction) if session.actor is actor]
        references = {session: weakref.ref(self._in_transaction.pop(session)) for session in sessions}
        if references:
            gc.collect()  # a connection is in a cycle with its cache of statements
        for session, reference in references.items():
            if reference() is None:
                session.locks.close()
                self._unpublished.add(session)

    # For the connections

    def is_active(self) -> bool:
        return current_actor() is not None

    def is_unfinished(self, cursor: sqlite3.Cursor) -> bool:
        session: SqliteSession | None = getattr(cursor.connection, "fencepost_session", None)
        return session is not None and session.locks.is_unfinished(id(cursor))

    def executing(self, call: SqliteCall) -> AbstractContextManager[None]:
        if OPENS_FILE.match(call.sql):
            sys.audit(STATEMENT_EVENT, call.connection, with_literals(call.sql, call.parameters))
        actor = current_actor()
        if actor is None or not is_open(call.connection):
            earlier: SqliteSession | None = call.connection.fencepost_session
            return earlier.used_by(None) if earlier else contextlib.nullcontext()
        session = _session_of(call.connection, actor)
        statement = classify(call.sql)
        if session.is_private and not statement.changes_files:
            return contextlib.nullcontext()
        return self._scheduled(call, statement, session, actor)

    @contextlib.contextmanager
    def _scheduled(
        self, call: SqliteCall, statement: Classification, session: SqliteSession, actor: Actor
    ) -> Iterator[None]:
        if statement.journal_mode:
            with session.used_by(actor):
                if session.switches_wal(call.connection, statement.journal_mode):
                    statement = Classification(StatementKind.OPAQUE)
        is_step = session.is_step(statement.kind) or session.is_borrowed_by(actor)
        text = with_literals(call.sql, call.parameters).strip() if is_step else ""

        with actor.step(call.shown_as or text) if is_step else contextlib.nullcontext():
            session = _session_of(call.connection, actor)  # another actor may have used the connection meanwhile
            session.is_opaque |= statement.hides_locks
            if is_step and (statement.kind is StatementKind.OPAQUE or session.is_opaque):
                actor.touch([OPAQUE])
            with (
                session.used_by(actor),
                self._as_compiled(call, session, statement) as compiled,
                self._running(call, session, compiled, text),
            ):
                yield

    @contextlib.contextmanager
    def _as_compiled(
        self, call: SqliteCall, session: SqliteSession, statement: Classification
    ) -> Iterator[Classification]:
        """Turn a change of the schema into a ``SCHEMA_READ`` if it has nothing to do."""
        connection = call.connection
        may_ask = statement.may_change_schema and session.has_one_database and not session.locks.held
        version = schema_version(connection) if may_ask and not connection.in_transaction else None
        if version is None or not has_nothing_to_do(connection, call.sql, version):
            yield statement
            return
        yield Classification(StatementKind.SCHEMA_READ)
        if schema_version(connection) != version:  # the connection has judged by an outdated copy of the schema
            self._note_new_schema(session)

    def _note_new_schema(self, session: SqliteSession) -> None:
        if self.analyzed is not None:
            self.analyzed.analyzer.distrust_catalog()
        session.actor.touch([OPAQUE])

    @contextlib.contextmanager
    def _running(
        self, call: SqliteCall, session: SqliteSession, statement: Classification, text: str
    ) -> Iterator[None]:
        """Follow a statement while it runs. It has a ``text`` if it is a step."""
        connection = call.connection
        attempt = session.attempt(connection, id(call.cursor or call), statement.kind)
        effects = self._effects(session, text, statement.kind)
        touched = self._data(session, effects, attempt)
        responder = Responder(session.actor, call, statement.kind, effects) if text else None

        if not session.is_private:
            self.leftovers.add_connection(connection)
        session.locks.start(attempt.key, attempt.locks)
        self._unpublished.add(session)
        has_rows = False
        try:
            with session.calling(connection, attempt):
                yield
        except BaseException as error:
            if is_open(connection):
                session.failed(connection, attempt, touched, was_busy=is_busy_error(error))
                if responder:
                    responder.failed(connection, error)
            raise
        else:
            has_rows = bool(attempt.locks) and call.cursor is not None and call.cursor.description is not None
            session.succeeded(connection, attempt, touched, is_batch=call.is_batch)
            if statement.changes_files:
                session.find_files(connection)
            if responder:
                responder.succeeded(call)
                self._responder = responder
        finally:
            if has_rows and call.cursor is not None:
                self.leftovers.add_cursor(call.cursor)
            else:
                session.locks.finish(attempt.key)
            self._account_for(session, connection)

    @contextlib.contextmanager
    def fetching(self, fetch: Fetch) -> Iterator[None]:
        connection = fetch.connection
        session: SqliteSession = connection.fencepost_session
        key = id(fetch.cursor)
        actor = current_actor()
        if actor is None or not session.actor.is_controlled or not is_open(connection):
            yield
            if fetch.is_last:
                session.locks.finish(key)
            return

        responder = self._responder if self._responder and self._responder.is_for(fetch.cursor) else None
        try:
            with session.used_by(actor), session.calling(connection, session.continuation(connection, key)):
                yield
        except sqlite3.Error as error:
            if not connection.in_transaction:
                session.locks.end_transaction()
            if responder:
                responder.failed(connection, error)
            raise
        else:
            if responder:
                responder.fetched(fetch)
        finally:
            session.locks.advance(key)
            if fetch.is_last:
                session.locks.finish(key)
            self._account_for(session, connection)

    @contextlib.contextmanager
    def closing(self, connection: RoutedConnection) -> Iterator[None]:
        """Close as with a ROLLBACK. The locks of an unfinished cursor outlast its connection."""
        actor = current_actor()
        session = _session_of(connection, actor) if actor and is_open(connection) else None
        if actor is None or session is None or not (session.is_step(StatementKind.ROLLBACK) or session.is_opaque):
            yield
            return
        call = SqliteCall(connection, "ROLLBACK")
        with actor.step("close()"), session.used_by(actor):
            effects = self._effects(session, call.sql, StatementKind.ROLLBACK)
            yield
            session.locks.end_transaction()
            self._account_for(session, connection)
            actor.touch([OPAQUE] if session.is_opaque else [])
            Responder(actor, call, StatementKind.ROLLBACK, effects).succeeded(call)

    def _account_for(self, session: SqliteSession, connection: RoutedConnection) -> None:
        if session.locks.held_by_transaction:
            self._in_transaction[session] = connection
        else:
            self._in_transaction.pop(session, None)
        if session.locks.has_unfinished_statements:
            self._unpublished.add(session)  # they may be finished before the next step
        else:
            self._unpublished.discard(session)
            session.actor.touch(session.locks.publish())

    def _effects(self, session: SqliteSession, text: str, kind: StatementKind) -> Effects | None:
        if not text or self.analyzed is None or self.analyzed.path not in session.locks.files:
            return None
        effects = self.analyzed.analyzer.effects(text)
        if effects.changes_schema and kind is not StatementKind.SCHEMA_READ:
            self._note_new_schema(session)
        return effects

    def _data(self, session: SqliteSession, effects: Effects | None, attempt: Attempt) -> data.Data:
        writes = Lock.RESERVED in attempt.locks
        if attempt.kind is StatementKind.SCHEMA_READ:
            return data.schema_of(session.locks.files)
        if attempt.kind not in (StatementKind.READ, StatementKind.WRITE, StatementKind.MAY_WRITE, StatementKind.OPAQUE):
            return data.Data()
        if effects is None and attempt.kind is StatementKind.WRITE:
            return data.any_rows_of(session.locks.files)
        if effects is None:
            return data.whole_files(session.locks.files, writes=writes)
        return data.rows(effects, writes=writes) if session.has_one_database else data.everything(writes=writes)


def _session_of(connection: RoutedConnection, actor: Actor) -> SqliteSession:
    session: SqliteSession | None = connection.fencepost_session
    if session is None or not session.actor.is_controlled:
        # It starts afresh, so that no footprint depends on an earlier execution.
        session = connection.fencepost_session = SqliteSession(connection, actor)
    return session


class _Leftovers:
    """The connections and cursors that actors have used, whose state must not reach into the next execution.

    They are kept by id, as a subclass may be unhashable.
    """

    def __init__(self) -> None:
        self._connections: WeakValueDictionary[int, RoutedConnection] = WeakValueDictionary()
        self._cursors: WeakValueDictionary[int, sqlite3.Cursor] = WeakValueDictionary()

    def add_connection(self, connection: RoutedConnection) -> None:
        self._connections[id(connection)] = connection

    def add_cursor(self, cursor: sqlite3.Cursor) -> None:
        self._cursors[id(cursor)] = cursor

    def release_locks(self) -> None:
        """End the unfinished statements, and roll back the open transactions."""
        for connection in self._open_connections():
            connection.fencepost_session.interrupt_call(connection)
        while self._cursors:
            _, cursor = self._cursors.popitem()
            with contextlib.suppress(sqlite3.ProgrammingError):  # it is closed
                reset(cursor)
        for connection in self._open_connections():
            _roll_back(connection)

    def reload_schemas(self) -> None:
        """After a restore, make the connections forget the tables that are gone, and then forget the connections.

        SQLite compares its cached schema with the file only when a statement runs, and ``CREATE TABLE`` fails before.
        """
        for connection in self._open_connections():
            with contextlib.suppress(sqlite3.DatabaseError):  # the user's authorizer may forbid it
                query_unseen(connection, "SELECT 1 FROM sqlite_master LIMIT 1")
                _expire_statements(connection)
            _roll_back(connection)  # with `autocommit=False`, the query has taken a lock
        self._connections.clear()

    def _open_connections(self) -> list[RoutedConnection]:
        return [connection for connection in self._connections.values() if is_open(connection)]


def _expire_statements(connection: sqlite3.Connection) -> None:
    """Make SQLite recompile the cached statements, as it does whenever a flag is set.

    Otherwise a ``CREATE TABLE`` that had work to do in an earlier execution would first wait for the write lock.
    """
    ((value,),) = query_unseen(connection, "PRAGMA recursive_triggers")
    query_unseen(connection, f"PRAGMA recursive_triggers = {value}")


def _roll_back(connection: sqlite3.Connection) -> None:
    if connection.autocommit is not True:
        _sqlite3.Connection.rollback(connection)
    elif connection.in_transaction:  # with `autocommit=True`, that method does nothing
        query_unseen(connection, "ROLLBACK")
