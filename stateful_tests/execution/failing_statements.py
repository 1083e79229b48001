"""Makes one SQL statement of a program raise an exception, also on a connection that the program opens itself."""

import sqlite3
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from types import ModuleType
from typing import Any
from unittest import mock

from chaos.targets import Target
from stateful_tests.execution.call_log import CALL_LOG, shown


@dataclass
class Trap:
    """Raises an error in place of one statement."""

    error: type[BaseException]
    position: int = -1
    """How many statements may run before that one. If it is negative, all may."""
    statement: str | None = None
    """The statement that has failed."""

    def spring(self, statement: str) -> None:
        self.position -= 1
        if self.position == -1:
            self.statement = statement
            CALL_LOG.comment(f"{shown(' '.join(statement.split()))} raises {self.error.__name__}")
            raise self.error


@contextmanager
def failing_statement(target: Target, error: type[BaseException]) -> Iterator[tuple[ModuleType, Trap]]:
    """Yield the program, and a trap for its connections. One that it fails to close stays open until the block ends."""
    trap = Trap(error)
    connect = sqlite3.connect

    class Trapped:
        def execute(self, sql: str, *parameters: Any) -> sqlite3.Cursor:
            trap.spring(sql)
            return super().execute(sql, *parameters)

        def executescript(self, sql: str) -> sqlite3.Cursor:
            trap.spring(sql)
            return super().executescript(sql)

    class Cursor(Trapped, sqlite3.Cursor):
        pass

    class Connection(Trapped, sqlite3.Connection):
        def cursor(self, factory: type[sqlite3.Cursor] = Cursor) -> sqlite3.Cursor:
            return super().cursor(factory)

    def connect_with_trap(*arguments: Any, **keywords: Any) -> sqlite3.Connection:
        con = connect(*arguments, **{"factory": Connection, **keywords})
        cleanup.callback(con.close)
        return con

    # The program is imported again, in case it says `from sqlite3 import connect`.
    with ExitStack() as cleanup, mock.patch("sqlite3.connect", connect_with_trap):
        CALL_LOG.start_over()
        yield CALL_LOG.attach(target.load()), trap
