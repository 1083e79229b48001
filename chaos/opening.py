"""The experiments on opening a file, which creates its tables, migrates them, or rolls back what a crash has left.

Each experiment tries a new file, and each file in ``old_files``, with and without a hot journal. A process opens it one
SQL statement at a time, so a migration gets these faults as soon as it is written.
"""

import os
import sqlite3
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass
from functools import partial
from itertools import count
from pathlib import Path
from types import ModuleType

from chaos.process import OPEN, Failure, Process, Raised, Result, fork_process
from chaos.targets import Fault, Target, Worker
from chaos.trial import DATABASE_NAME, Trial, new_trial
from model.comparison import Model
from model.tables import State, renumbered, row_types

OLD_FILES = Path(__file__).with_name("old_files")
"""SQL scripts, such as the output of ``sqlite3 queue.db .dump``. The name of each begins with that of its program."""


@dataclass(frozen=True)
class Start:
    """What a process finds when it starts."""

    description: str
    files: Mapping[str, bytes]
    """The database and its journal, by the suffix of their names. A new file has neither."""
    rows: State
    """What the tables must hold once the file has been opened."""

    def write_to(self, database: Path) -> None:
        for suffix, content in self.files.items():
            file = Path(f"{database}{suffix}")
            file.write_bytes(content)
            os.utime(file, (0, 0))  # a restart may come long after a crash


# The experiments


def kill_while_opening(target: Target) -> str:
    """Kill a process before each SQL statement with which it opens a file. The next process must not notice."""
    kills = _at_each_statement(target, _kill)
    return f"recovered in {kills} of {kills} kills"


def open_concurrently(target: Target) -> str:
    """Before each SQL statement with which a process opens a file, let a rival open it, too. Both must succeed."""
    races = _at_each_statement(target, _let_a_rival_open)
    return f"both succeeded in {races} of {races} interleavings"


def _kill(trial: Trial, victim: Process, start: Start) -> None:
    trial.log("it gets SIGKILL, and another process opens the file")
    trial.kill(victim)
    if isinstance(trial.target, Worker) and not start.files:  # the client's exercise does not require this
        tables = {name for name, _ in _schema_of(trial.database)} & {"jobs", "redrives"}
        if len(tables) == 1:
            raise Failure(f"only the table {tables.pop()} exists, expected both or neither")
    with trial.start_process() as survivor:
        trial.check_rows()
        trial.check_call(survivor, trial.target.next_write(trial.model.rows))


def _let_a_rival_open(trial: Trial, first: Process, _start: Start) -> None:
    """The rival goes as far as it can. If it has to wait for a lock, the first process goes on meanwhile."""
    with fork_process(trial.target, trial.database) as rival:
        rival.begin(OPEN)
        rival_result = rival.run_until_it_waits()
        if rival_result is None:
            trial.log("a rival opens the file, and waits for a lock")
        else:
            trial.log("a rival opens the file")
            _check_opened(trial, rival_result)
            _write_unless_locked(trial, rival)
        trial.log("the first process goes on")
        _check_opened(trial, first.run_to_end())
        if rival_result is None:
            trial.log("the rival goes on")
            _check_opened(trial, rival.wait())
        trial.check_rows()
        for process in (first, rival):
            trial.check_call(process, trial.target.next_write(trial.model.rows))


def _write_unless_locked(trial: Trial, process: Process) -> None:
    """Change a row, so that whatever the paused process has read is out of date."""
    call = trial.target.next_write(trial.model.rows)
    result = process.call(call)
    trial.log(f"{call}  # {result}")
    if not result.is_locked:
        trial.check_result(call, result)


def _at_each_statement(target: Target, disturb: Callable[[Trial, Process, Start], None]) -> int:
    """Pause a process before each statement of its opening, and disturb it there. Return how often that was."""
    total = 0
    for start in starts(target):
        with _trial_from(target, start) as trial:
            trial.log("a process opens it")
            schema = _open_undisturbed(trial, start)
        for number in count(1):
            with _trial_from(target, start) as trial, fork_process(target, trial.database) as process:
                process.begin(OPEN)
                if not (paused := process.advance(number)):
                    break
                trial.log(f"a process opens it, and is paused before statement {number}: {paused.statement}")
                disturb(trial, process, start)
                if target.is_shipped:  # the exercises do not mind if a crash costs another solution an index
                    _check_schema(trial, schema)
                total += 1
    if total == 0:
        raise Failure("opening a file executed no SQL statement on a connection from sqlite3.connect")
    return total


@contextmanager
def _trial_from(target: Target, start: Start) -> Iterator[Trial]:
    with new_trial(target) as trial:
        start.write_to(trial.database)
        trial.model = Model(start.rows)
        trial.log(f"the file is {start.description}")
        yield trial


def _open_undisturbed(trial: Trial, start: Start) -> set[tuple[str, str]]:
    """Check the rows after a plain opening, and return the schema."""
    with fork_process(trial.target, trial.database) as process:
        _check_opened(trial, process.call(OPEN))
    try:
        trial.check_rows()
    except (Failure, AssertionError) as error:
        if not start.files:
            raise
        raise Failure(
            f"{error}\n{trial.target.opener} must keep every row, and add what the file lacks\n"
            f"if it fills a new column or table from the old rows, so must `migrated` in model/{trial.target.name}.py"
        ) from None
    return _schema_of(trial.database)


def _check_opened(trial: Trial, result: Result) -> None:
    if isinstance(result, Raised):
        raise Failure(f"{trial.target.opener}() {result}")


def _check_schema(trial: Trial, expected: set[tuple[str, str]]) -> None:
    if names := sorted({name for name, _ in expected ^ _schema_of(trial.database)}):
        raise Failure(f"the schema differs from that after an undisturbed opening, in {', '.join(names)}")


def _schema_of(database: Path) -> set[tuple[str, str]]:
    query = "SELECT name, sql FROM sqlite_master UNION SELECT 'user_version', * FROM pragma_user_version"
    with closing(sqlite3.connect(database)) as con:
        return set(con.execute(query).fetchall())


# The files


def starts(target: Target) -> Iterator[Start]:
    """Yield a new file, and then each old one, with and without a hot journal."""
    yield Start("new", {}, target.model.State())
    # Another solution may have a schema of its own, unless its exercise prescribes one.
    pattern = f"{target.name}*.sql" if target.is_shipped else f"{target.name}-exercise.sql"
    for has_crashed in (False, True):
        for script in sorted(OLD_FILES.glob(pattern)):
            yield old_file(target, script.name, has_crashed=has_crashed)
        if not target.is_shipped:
            yield _own_file(target, has_crashed=has_crashed)


def old_file(target: Target, script: str, *, has_crashed: bool = False) -> Start:
    """Return the file that a script creates, or the same after a crash that has left a hot journal."""
    with new_trial(target) as trial:
        with closing(sqlite3.connect(trial.database)) as con:
            try:
                con.executescript((OLD_FILES / script).read_text(encoding="utf-8-sig"))
            except (sqlite3.Error, ValueError) as error:
                raise Failure(f"cannot run chaos/old_files/{script}: {error}") from None
            trial.model = Model(target.model.migrated(_old_rows(con, target)))
        return _start_from(trial, f"that of chaos/old_files/{script}", has_crashed=has_crashed)


def _own_file(target: Target, *, has_crashed: bool) -> Start:
    with new_trial(target) as trial:
        with trial.start_process() as process:
            trial.check_call(process, target.next_write(trial.model.rows))
        return _start_from(trial, "one that the program has written", has_crashed=has_crashed)


def _start_from(trial: Trial, description: str, *, has_crashed: bool) -> Start:
    if has_crashed:
        description += ", with the hot journal of a crash long ago"
        with fork_process(trial.target, trial.database) as victim:
            victim.kill_during(partial(_overflow_the_cache, trial.database), "before-commit")
    files = {name.removeprefix(DATABASE_NAME): content for name, content in trial.read_files().items()}
    return Start(description, files, trial.model.rows)


def _old_rows(con: sqlite3.Connection, target: Target) -> State:
    """Read the rows by the names of their columns. What the file lacks gets the default of the model."""
    con.row_factory = sqlite3.Row
    tables = {}
    for table, row_type in row_types(target.model.State).items():
        if con.execute(f"PRAGMA table_info({table})").fetchall():
            rows = con.execute(f"SELECT * FROM {table} ORDER BY 1").fetchall()  # noqa: S608 - the name is the model's
            defaults = dict.fromkeys(row_type._fields) | row_type._field_defaults
            values = [defaults | dict(row) for row in rows]
            tables[table] = tuple(row_type._make(each[name] for name in row_type._fields) for each in values)
    state = target.model.State(**tables)
    return renumbered(state) if isinstance(target, Worker) else state


def _overflow_the_cache(database: Path, _module: ModuleType, pause: Fault) -> None:
    """Delete all rows, and change so many pages that SQLite writes them before the COMMIT. This runs in a child."""
    con = sqlite3.connect(database, isolation_level=None)
    con.execute("PRAGMA cache_size = 1")
    con.execute("BEGIN")
    for (table,) in con.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall():
        con.execute(f'DELETE FROM "{table}"')  # noqa: S608 - the name is SQLite's
    con.execute("CREATE TABLE ballast AS SELECT zeroblob(100000)")
    pause("before-commit")
