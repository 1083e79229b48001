"""Sees each SQL statement of a program, or makes one raise an exception, on the connections that it opens itself."""

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from types import ModuleType
from typing import Any
from unittest import mock

from chaos.targets import Target
from stateful_tests.execution.call_log import CALL_LOG, shown

CONNECT = sqlite3.connect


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
        con = CONNECT(*arguments, **{"factory": Connection, **keywords})
        cleanup.callback(con.close)
        return con

    with ExitStack() as cleanup:
        yield _load_with(connect_with_trap, target, cleanup), trap


@contextmanager
def tracing(target: Target, before_statement: Callable[[str], object]) -> Iterator[ModuleType]:
    """Yield the program. Its connections call a function before each statement; those of that function do not."""

    def trace(sql: str) -> None:
        with mock.patch("sqlite3.connect", CONNECT):
            before_statement(sql)

    def connect_and_trace(*arguments: Any, **keywords: Any) -> sqlite3.Connection:
        con = CONNECT(*arguments, **keywords)
        con.set_trace_callback(trace)
        return con

    with ExitStack() as cleanup:
        yield _load_with(connect_and_trace, target, cleanup)


def _load_with(connect: Callable[..., sqlite3.Connection], target: Target, cleanup: ExitStack) -> ModuleType:
    """Import the program again, in case it says ``from sqlite3 import connect``."""
    cleanup.enter_context(mock.patch("sqlite3.connect", connect))
    CALL_LOG.start_over()
    return CALL_LOG.attach(target.load())
