"""One run of an experiment: a database, the state that the model predicts for it, and the comparison of the two."""

import sqlite3
import tempfile
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from enum import Enum
from itertools import zip_longest
from pathlib import Path

from chaos.process import Failure, Process, Raised, Result, Returned, start_process, uninterrupted
from chaos.targets import Target
from model.calls import Call, predict
from model.tables import State

DATABASE_NAME = "chaos.db"


class Trial:
    """A new database and its model. The ``check_`` methods raise ``Failure`` where the two disagree."""

    def __init__(self, target: Target, database: Path) -> None:
        self.target = target
        self.database = database
        self.state: State = target.model.State()
        self.history: list[str] = []
        self.files_after_kill: dict[str, bytes] = {}

    def start_process(self) -> AbstractContextManager[Process]:
        """Start a process that has the database open until the ``with`` block ends."""
        return start_process(self.target, self.database)

    def kill(self, process: Process) -> None:
        """Kill a process, and save the files that it leaves: the next connection rolls back and deletes the journal."""
        process.kill()
        self.files_after_kill = self.read_files()

    def kill_during(self, process: Process, call: Call, hook: str) -> None:
        """Kill a process at a hook of a call, and advance the model by as much of the call as must survive."""
        self.log(str(call.with_kill(hook)))
        process.kill_during(call.real(), hook)
        self.files_after_kill = self.read_files()
        self.apply_to_model(call.with_kill(hook))

    def read_files(self) -> dict[str, bytes]:
        return {file.name: file.read_bytes() for file in database_files(self.database.parent)}

    def log(self, event: str) -> None:
        """Add a line to the history that is printed if the trial fails."""
        self.history.append(event)

    def apply_to_model(self, call: Call) -> object:
        """Advance the model by a call, and return the result that the call must have."""
        self.state, result = predict(self.state, call)
        return result

    def check_call(self, process: Process, call: Call) -> None:
        """Run a call in the process and in the model. Compare the results, and then the rows."""
        self.log(str(call))
        self.check_result(call, process.call(call))
        self.check_rows()

    def check_result(self, call: Call, actual: Result) -> None:
        """Advance the model by a call that a process has run, and compare the results."""
        expected = self.apply_to_model(call)
        if isinstance(expected, Enum):  # a member of the model's Error
            if not isinstance(actual, Raised) or expected.value not in actual.classes:
                raise Failure(f"{call.operation} {actual}, expected {expected.value}")
        elif actual != Returned.of(expected):
            raise Failure(f"{call.operation} {actual}, expected {Returned.of(expected).text}")

    def check_rows(self) -> None:
        """Compare the committed rows with the model's."""
        try:
            actual = self.target.read_committed(self.database)
        except sqlite3.Error as error:
            raise Failure(f"cannot read the tables: {error}") from None
        for table in self.state._fields:
            for actual_row, expected_row in zip_longest(getattr(actual, table), getattr(self.state, table)):
                if actual_row != expected_row:
                    raise Failure(f"wrong row in {table}\nactual:   {actual_row}\nexpected: {expected_row}")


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
    except Failure as failure:
        failure.history = trial.history
        failure.files = trial.files_after_kill or trial.read_files()
        raise
    finally:
        with uninterrupted():  # or Ctrl-C could leave half of the directory behind
            directory.cleanup()
