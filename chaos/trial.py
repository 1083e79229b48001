"""One run of an experiment: a database, the state that the model predicts for it, and the comparison of the two."""

import ast
import os
import sqlite3
import tempfile
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from chaos.process import Failure, Process, Raised, Result, start_process, uninterrupted
from chaos.targets import Target
from model.calls import Call
from model.comparison import Mismatch, Model, assert_same
from model.tables import State

DATABASE_NAME = "chaos.db"


class Trial:
    """A new database and its model. The ``check_`` methods raise an error where the two disagree."""

    def __init__(self, target: Target, database: Path) -> None:
        self.target = target
        self.database = database
        self.model = Model(target.model.State())
        self.history: list[str] = []
        self.files_after_kill: dict[str, bytes] = {}

    def start_process(self) -> AbstractContextManager[Process]:
        """Start a process that has the database open until the ``with`` block ends."""
        return start_process(self.target, self.database)

    def kill(self, process: Process) -> None:
        """Kill a process, and save the files that it leaves: the next connection rolls back and deletes the journal."""
        process.kill()
        self.files_after_kill = self.read_files()
        for file in database_files(self.database.parent):
            os.utime(file, (0, 0))  # a restart may come long after a crash

    def kill_during(self, process: Process, call: Call, hook: str) -> None:
        """Kill a process at a hook of a call, and advance the model by as much of the call as must survive."""
        self.log(f"{call}  # SIGKILL at {hook}")
        process.begin(call)
        process.run_to_hook(hook)
        self.kill(process)
        self.model.run(call.with_kill(hook))

    def read_files(self) -> dict[str, bytes]:
        return {file.name: file.read_bytes() for file in database_files(self.database.parent)}

    def log(self, event: str) -> None:
        """Add a line to the history that is printed if the trial fails."""
        self.history.append(event)

    def check_call(self, process: Process, call: Call) -> None:
        """Run a call in the process and in the model. Compare the results, and then the rows."""
        self.log(str(call))
        result = process.call(call)
        self.history[-1] += f"  # {result}"
        self.model.check(call, self._value_of(call, result), self._committed())

    def check_result(self, call: Call, result: Result) -> None:
        """Advance the model by a call that a process has run, and compare only the results."""
        assert_same(self._value_of(call, result), self.model.run(call), f"{call.operation}()")

    def check_rows(self) -> None:
        assert_same(self._committed(), self.model.rows, "rows")

    def _value_of(self, call: Call, result: Result) -> object:
        """Return a result as the model would give it."""
        if isinstance(result, Raised):
            errors = {error.value: error for error in self.target.model.Error}
            for name in result.classes:
                if name in errors:
                    return errors[name]
            raise Failure(f"{call.operation}() {result}")
        try:
            return ast.literal_eval(result.text)
        except SyntaxError, ValueError:
            raise Failure(f"{call.operation}() {result}, which is no plain value") from None

    def _committed(self) -> State:
        try:
            return self.target.read_committed(self.database)
        except sqlite3.Error as error:
            raise Failure(f"cannot read the tables: {error}") from None


def database_files(directory: Path) -> list[Path]:
    """Return the database in a directory, and the files that SQLite keeps next to it."""
    files = [directory / f"{DATABASE_NAME}{suffix}" for suffix in ("", "-journal", "-wal", "-shm")]
    return [file for file in files if file.is_file()]


@contextmanager
def new_trial(target: Target) -> Iterator[Trial]:
    """Run a trial in a temporary directory. If it fails, attach its history and its files to the failure."""
    with uninterrupted():
        directory = tempfile.TemporaryDirectory(prefix="chaos-")
    trial = Trial(target, Path(directory.name, DATABASE_NAME))
    try:
        yield trial
    except (Failure, Mismatch) as error:
        failure = Failure(str(error))
        failure.history = trial.history
        failure.files = trial.files_after_kill or trial.read_files()
        raise failure from error
    finally:
        with uninterrupted():  # or Ctrl-C could leave half of the directory behind
            directory.cleanup()
