"""The real side of a comparison: a program under test, and an SQLite file that it has opened."""

import sqlite3
from collections.abc import Callable
from contextlib import ExitStack, closing
from dataclasses import dataclass
from enum import Enum
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Self

from chaos.callbacks import with_callbacks
from chaos.process import kill_at
from chaos.servers import answers_to
from chaos.targets import Fault, Target
from model.calls import REOPEN, Call, RealCall, literal
from model.comparison import Model, assert_same
from model.operations import OPERATIONS
from model.tables import State
from stateful_tests.execution.call_log import CALL_LOG
from stateful_tests.execution.files import temporary_directory

MAX_ROWS_LOGGED = 6


@dataclass(frozen=True)
class Program:
    """A file under test, imported. Its calls are recorded in the call log."""

    target: Target
    module: ModuleType

    @classmethod
    def load(cls, target: Target) -> Self:
        return cls(target, CALL_LOG.attach(target.load()))

    def database(self, state: State, path: Path | None = None) -> closing[Database]:
        """Open a database with these rows, for a ``with`` block."""
        return closing(Database(self, state, path))


class Database:
    """A file with these rows, by default a temporary one, and the connection that the program has opened to it."""

    def __init__(self, program: Program, state: State, path: Path | None = None) -> None:
        self.target = program.target
        self.module = program.module
        if path is None:
            CALL_LOG.start_over()
        with ExitStack() as cleanup:
            self.path = path or Path(cleanup.enter_context(temporary_directory()), "data.db")
            self._connect()
            cleanup.callback(self._disconnect)
            if state != self.target.model.State():
                write_rows(self.path, state)
            self._cleanup = cleanup.pop_all()

    def close(self) -> None:
        self._cleanup.close()

    def run(self, call: Call, fault: Fault | None = None) -> object:
        """Do to the program what a call of the model stands for. Return the result as the model would give it."""
        return result_of(partial(self._perform, call, fault), self.target.model.Error)

    def committed(self) -> State:
        """Read the rows through a second connection, which sees only what is committed."""
        return self.target.read(self._reader)

    def rows(self) -> State:
        """Return the rows between two calls, when the connection must be open, and no transaction."""
        assert not self.con.in_transaction, "a transaction is left open"
        return self.committed()

    def check_call(self, call: Call) -> None:
        """Compare one call with the model, from the rows that the file has now."""
        Model(self.committed()).check(call, self.run(call), self.rows())

    def check_rows(self, expected: State) -> None:
        assert_same(self.rows(), expected, "rows")

    def _perform(self, call: Call, fault: Fault | None) -> object:
        hook = {"fault": fault} if fault is not None and OPERATIONS[call.operation].hooks else {}
        match call.operation, call.arguments:
            case _ if call.killed_at:
                return self._kill(call.real(), call.killed_at)
            case REOPEN.operation, ():
                return self._reopen()
            case "edit", ((job_id, column, value),):
                return run_sql(self.path, f"UPDATE jobs SET {column} = {value} WHERE id = '{job_id}'")  # noqa: S608 - our own values
            case "receive", (sent,):
                lines = sent.splitlines(keepends=True)
                with CALL_LOG.summarizing(f"answers_to(client, path, {literal(lines)})") as line:
                    return line.returning(answers_to(self.module, self.path, lines, **hook))
        real = with_callbacks(call.real(), self.module)
        return getattr(self.module, real.function)(self.con, *real.arguments, **real.keywords, **hook)

    def _connect(self) -> None:
        self.con = self.target.open(self.module, self.path)
        self.con.execute("PRAGMA busy_timeout = 0")  # a test that holds a lock does not release it in time
        self._reader = sqlite3.connect(self.path, timeout=0)

    def _disconnect(self) -> None:
        self._reader.close()
        self.con.close()

    def _reopen(self) -> None:
        CALL_LOG.add("con.close()")
        self._disconnect()
        self._connect()

    def _kill(self, call: RealCall, hook: str) -> None:
        CALL_LOG.add(f"{call}  # SIGKILL at {hook}")
        self._disconnect()
        kill_at(hook, self.target, self.path, call)
        self._connect()


def result_of(call: Callable[[], object], errors: type[Enum]) -> object:
    """Return what the call returns, or the member of ``errors`` that names the exception it raises."""
    try:
        return call()
    except Exception as exception:
        by_name = {error.value: error for error in errors}
        for cls in type(exception).__mro__:
            if cls.__name__ in by_name:
                return by_name[cls.__name__]
        raise


def run_sql(path: Path, statement: str) -> None:
    """Run a statement on a separate connection, as an operator would."""
    CALL_LOG.add(f"run_sql(path, {literal(statement)})")
    with closing(sqlite3.connect(path, timeout=0)) as con, con:
        con.execute(statement)


def write_rows(path: Path, state: State) -> None:
    """Replace all rows, in one transaction of a separate connection. Raise OperationalError if the file is locked."""
    with closing(sqlite3.connect(path, timeout=0)) as con, con:
        for table, rows in state._asdict().items():
            # A file with the exercise's own schema lacks the tables and columns that were added to the model later.
            stored = {name for _, name, *_ in con.execute(f"PRAGMA table_info({table})")}
            if stored:
                con.execute(f"DELETE FROM {table}")  # noqa: S608 - the names are the model's
            if rows:
                columns = [name for name in rows[0]._fields if name in stored]
                insert = f"INSERT INTO {table} ({', '.join(columns)}) VALUES ({', '.join('?' * len(columns))})"  # noqa: S608 - likewise
                con.executemany(insert, ([getattr(row, name) for name in columns] for row in rows))
    rows = [row for table in state for row in table]
    if len(rows) > MAX_ROWS_LOGGED:
        CALL_LOG.comment(f"the file has {len(rows):,} rows")
    else:
        for row in rows:
            CALL_LOG.comment(f"the file has {row}")
