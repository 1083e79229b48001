"""Another connection that holds a lock on the file, for the whole of a call or for a part of it."""

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from itertools import count

from chaos.process import LOCKED
from stateful_tests.execution.call_log import CALL_LOG
from stateful_tests.execution.database import Database

LOCKS = {"reader": "BEGIN", "writer": "BEGIN IMMEDIATE"}
"""A reader makes a COMMIT fail, and a writer a BEGIN. In WAL mode a reader blocks nothing, so both are writers."""


class Lock:
    """A lock that is not yet held."""

    def __init__(self, database: Database, other: sqlite3.Connection, begin: str) -> None:
        self._database = database
        self._other = other
        self._begin = LOCKS["writer"] if other.execute("PRAGMA journal_mode").fetchall() == [("wal",)] else begin

    @property
    def is_held(self) -> bool:
        return self._other.in_transaction

    def take(self, *, for_statements: int | None = None) -> None:
        """Hold the lock for good, or until the program has tried this many more statements on its connection.

        SQLite waits for no lock here, so a lock that ends between two statements stands for one that outlasts a wait.
        """
        self._other.execute(self._begin)
        self._other.execute("SELECT * FROM sqlite_master").fetchall()
        CALL_LOG.comment(f"another connection runs {self._begin} and a SELECT")
        tried = count()

        def before_statement(sql: str) -> None:
            if next(tried) == for_statements:
                self._other.rollback()
                CALL_LOG.comment(
                    f"it releases its lock before statement {for_statements + 1}, a {sql.split(maxsplit=1)[0]}"
                )

        self._database.con.set_trace_callback(before_statement)


@contextmanager
def lock_on(database: Database, begin: str) -> Iterator[Lock]:
    with closing(sqlite3.connect(database.path, isolation_level=None)) as other:
        try:
            yield Lock(database, other, begin)
        finally:
            database.con.set_trace_callback(None)


def unless_locked(call: Callable[[], object]) -> object:
    """Return the result of a call, or ``LOCKED`` if it has given up waiting for a lock."""
    try:
        return call()
    except sqlite3.OperationalError as error:
        if LOCKED not in str(error):
            raise
        return LOCKED
