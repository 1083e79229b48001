"""One connection during one execution: which of its statements are steps, and what they do to its locks."""

import contextlib
import sqlite3
import threading
from collections.abc import Iterator
from dataclasses import dataclass

from fencepost.schedules.actor import Actor
from fencepost.schedules.executions import Inconclusive
from fencepost.schedules.footprints import OPAQUE, Access
from fencepost.storage.sqlite.connections import (
    RoutedConnection,
    begins_implicitly,
    files_of,
    query_unseen,
    waits_for_locks,
)
from fencepost.storage.sqlite.data import Data, everything
from fencepost.storage.sqlite.library import busy_handler, database_pointer
from fencepost.storage.sqlite.locks import LOCKS_BY_KIND, Lock, Locks, lock_access
from fencepost.storage.sqlite.statements import StatementKind

INTERRUPT_TIMEOUT_S = 10

_ENDS_TRANSACTION = (StatementKind.COMMIT, StatementKind.RELEASE, StatementKind.ROLLBACK)
_CERTAINLY_LOCKS = (StatementKind.WRITE, StatementKind.BEGIN_IMMEDIATE, StatementKind.BEGIN_EXCLUSIVE)


@dataclass(frozen=True, slots=True)
class Attempt:
    """A call into SQLite, for a statement or for its next rows."""

    key: int
    """Identifies the statement for as long as it is unfinished."""
    kind: StatementKind
    locks: Lock
    """Those that it may take."""
    commits: bool
    """Whether it may commit by itself."""


class SqliteSession:
    """What the backend knows about one connection.

    A session holds no reference to its connection, which the garbage collector must be able to close.
    """

    def __init__(self, connection: RoutedConnection, actor: Actor) -> None:
        self.actor = actor
        """The one that has used it last."""
        self._mutex = threading.RLock()
        self.locks = Locks(())
        self.has_one_database = True
        """False if it has attached another one, or has temporary tables."""
        self.is_opaque = connection.fencepost_shares_memory
        """Whether its locks do not follow from its statements, so that each conflicts with everything."""
        self.find_files(connection)
        if connection.in_transaction:
            self._inherit_transaction(connection)

    def find_files(self, connection: RoutedConnection) -> None:
        paths = files_of(connection)
        self.locks.files = tuple(path for path in paths if path)
        self.has_one_database = len(paths) == 1 or (len(paths) == 2 and _has_unused_temp(connection))
        self.locks.is_writer &= self.has_one_database

    @property
    def is_private(self) -> bool:
        """Whether its databases are all in its own memory."""
        return not (self.locks.files or self.is_opaque)

    def is_borrowed_by(self, actor: Actor) -> bool:
        """Return whether an actor would use it in the middle of another one's transaction or query."""
        return self.actor is not actor and bool(self.locks.held)

    @contextlib.contextmanager
    def used_by(self, actor: Actor | None) -> Iterator[None]:
        """Wait until no other thread is within a call. To wait in SQLite instead, with the GIL, would be a deadlock."""
        while actor is not None and not self._mutex.acquire(blocking=False):
            actor.touch([OPAQUE])
            if not actor.wait_for_lock(can_time_out=False):
                actor = None  # the execution has been abandoned
        if actor is None:
            self._mutex.acquire()
        else:
            actor.touch([OPAQUE] if self.is_borrowed_by(actor) else [])
            self.actor = actor
        try:
            yield
        finally:
            self._mutex.release()

    def interrupt_call(self, connection: RoutedConnection) -> None:
        """End the call in which an abandoned actor may still be, such as an endless query."""
        if not self._mutex.acquire(blocking=False):
            connection.interrupt()
            if not self._mutex.acquire(timeout=INTERRUPT_TIMEOUT_S):
                raise Inconclusive("an actor is stuck within an SQLite statement, so the database cannot be restored")
        self._mutex.release()

    def is_step(self, kind: StatementKind) -> bool:
        """Return whether another actor can tell when a statement is executed."""
        if self.is_private:
            return False
        if kind in _ENDS_TRANSACTION:
            return bool(self.locks.held_by_transaction)
        return kind is not StatementKind.LOCAL

    def switches_wal(self, connection: RoutedConnection, journal_mode: str) -> bool:
        """Return whether setting this mode enters or leaves WAL mode. Any other change is private to a connection."""
        if not self.has_one_database:
            return True
        with self.calling(connection, self.attempt(connection, id(connection), StatementKind.LOCAL)):
            ((current,),) = query_unseen(connection, "PRAGMA journal_mode")
        return bool(current == b"wal") != (journal_mode == "WAL")

    def attempt(self, connection: RoutedConnection, key: int, kind: StatementKind) -> Attempt:
        locks = LOCKS_BY_KIND.get(kind, Lock.NONE)
        is_outside = not connection.in_transaction
        begins = kind is StatementKind.WRITE and is_outside and begins_implicitly(connection)
        if begins and str(connection.isolation_level).upper() == "EXCLUSIVE":
            locks = Lock.ALL
        autocommits = kind in (StatementKind.WRITE, StatementKind.MAY_WRITE) and is_outside and not begins
        return Attempt(key, kind, locks, commits=autocommits or kind in (StatementKind.COMMIT, StatementKind.RELEASE))

    def continuation(self, connection: RoutedConnection, key: int) -> Attempt:
        """Return the attempt to fetch from a statement. With RETURNING, the last fetch commits."""
        locks = self.locks.of_statement(key)
        commits = Lock.RESERVED in locks and not connection.in_transaction
        return Attempt(key, StatementKind.WRITE if commits else StatementKind.READ, locks, commits)

    @contextlib.contextmanager
    def calling(self, connection: RoutedConnection, attempt: Attempt) -> Iterator[None]:
        """Let the scheduler decide about each wait for a lock within the context."""
        actor = self.actor
        has_timeout = waits_for_locks(connection)

        def should_retry() -> bool:
            if not has_timeout and attempt.kind is not StatementKind.LOCAL:
                return False
            actor.touch(self._blocked(attempt))
            return has_timeout and actor.wait_for_lock(can_time_out=True)

        with busy_handler(database_pointer(connection), should_retry):
            yield

    def succeeded(self, connection: RoutedConnection, attempt: Attempt, data: Data, *, is_batch: bool) -> None:
        self.locks.ran(attempt.key, attempt.locks, data)
        # With `autocommit=False`, the next transaction has already begun, so the connection cannot tell.
        has_ended = attempt.kind in (StatementKind.COMMIT, StatementKind.ROLLBACK)
        if has_ended or not connection.in_transaction:
            self.locks.end_transaction()
            return
        self.locks.continue_transaction(attempt.locks)
        if attempt.kind in _CERTAINLY_LOCKS and self.has_one_database and not is_batch:  # a batch may be empty
            self.locks.is_writer = True

    def failed(self, connection: RoutedConnection, attempt: Attempt, data: Data, *, was_busy: bool) -> None:
        kept = attempt.locks
        if was_busy and self.has_one_database and attempt.kind is not StatementKind.OPAQUE:
            self.locks.refused(attempt.key, Lock.ALL if attempt.commits else attempt.locks)
            kept = Lock.NONE
        else:
            self.locks.ran(attempt.key, attempt.locks, data)  # with `OR FAIL`, the rows before the error are kept
        if not connection.in_transaction:
            self.locks.end_transaction()
        else:
            self.locks.continue_transaction(kept | Lock.PENDING if was_busy and attempt.commits else kept)

    def _blocked(self, attempt: Attempt) -> set[Access]:
        if attempt.kind is StatementKind.LOCAL:  # it reads the schema, perhaps of a file that is not attached yet
            return {lock_access(Lock.PENDING, None, writes=False), lock_access(Lock.RESERVED, None, writes=False)}
        if attempt.commits or Lock.PENDING in attempt.locks:
            # It may wait for the readers to leave, and keep new ones out.
            self.locks.blocked(attempt.key, holds=Lock.ALL, awaits=Lock.ALL)
        else:
            holds = Lock.NONE if self.has_one_database else attempt.locks
            # A writer also keeps readers out if its changes exceed its cache.
            awaits = Lock.ALL if self.locks.is_writer else Lock.RESERVED | Lock.PENDING
            self.locks.blocked(attempt.key, holds=holds, awaits=awaits)
        accesses = self.locks.publish(is_waiting=True)
        return accesses | {OPAQUE} if attempt.kind is StatementKind.OPAQUE else accesses

    def _inherit_transaction(self, connection: sqlite3.Connection) -> None:
        """Assume the worst of a transaction that has begun earlier, unless the connection is always within one."""
        if connection.autocommit is False:
            self.locks.continue_transaction(Lock.SHARED)
        else:
            self.locks.change(everything(writes=True))
            self.locks.continue_transaction(Lock.ALL)


def _has_unused_temp(connection: sqlite3.Connection) -> bool:
    """Return whether the database of temporary tables is open only because something has looked for one.

    SQLAlchemy's ``create_all`` does, and that connection must have the same footprints as the others in its pool.
    """
    names = [name for _, name, _ in query_unseen(connection, "PRAGMA database_list")]
    return b"temp" in names and query_unseen(connection, "PRAGMA temp.schema_version") == [(0,)]
