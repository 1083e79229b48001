"""``open_queue`` creates the schema and the settings of the exercise, and ``run_file`` owns its connection."""

import gc
import itertools
import os
import sqlite3
from contextlib import closing, suppress

import pytest

from chaos.callbacks import Cancelled, Returning
from chaos.opening import OLD_FILES, old_file
from chaos.targets import Worker, select
from model import worker as model
from model.calls import Call
from model.comparison import Model
from model.tables import row_types
from stateful_tests.execution.call_log import CALL_LOG
from stateful_tests.execution.database import run_sql, write_rows
from stateful_tests.execution.files import count_descriptors
from stateful_tests.execution.statements import failing_statement

EXERCISE, SHIPPED = "worker-exercise.sql", "worker-shipped.sql"
ACCEPTED = True  # what send returns
JOB = model.Job(1, "a", 5, "pending", attempts=0, max_attempts=3, token=0, available_at=0, deadline=60_000)


@pytest.fixture
def settings(journal_mode):
    return {"isolation_level": None, "busy_timeout": 1000, "journal_mode": journal_mode, "synchronous": 2}  # FULL


@pytest.fixture
def create_queue(programs):
    """A function that creates a queue with the schema of the exercise, and with these jobs."""

    def create(path, *jobs):
        old_file(programs["worker"].target, EXERCISE).write_to(path)
        write_rows(path, model.State(jobs))

    return create


def settings_of(con):
    pragmas = {name: select(con, f"PRAGMA {name}")[0][0] for name in ("busy_timeout", "journal_mode", "synchronous")}
    return {"isolation_level": con.isolation_level, **pragmas}


def schema_of(path):
    with closing(sqlite3.connect(path)) as con:
        return con.execute("SELECT type, name, sql FROM sqlite_master WHERE name NOT LIKE 'sqlite_%'").fetchall()


# open_queue


def test_a_new_queue_has_the_columns_of_the_exercise(worker, path):
    with closing(worker.open_queue(str(path))) as con, closing(sqlite3.connect(":memory:")) as expected:
        expected.executescript((OLD_FILES / EXERCISE).read_text())
        for table, row_type in row_types(model.State).items():
            columns = select(con, f"PRAGMA table_info({table})")
            assert [name for _, name, *_ in columns] == list(row_type._fields)
            # Further columns may follow those of the exercise, if the model has them, too.
            for position, column in enumerate(select(expected, f"PRAGMA table_info({table})")):
                assert columns[position] == column


@pytest.mark.parametrize("script", [None, SHIPPED], ids=["new", "migrated"])
@pytest.mark.parametrize("second_job", [JOB._replace(seq=2), JOB._replace(seq=2, id="b", status="lost")])
def test_a_queue_has_the_constraints_of_the_exercise(programs, worker, path, script, second_job):
    if script:
        old_file(programs["worker"].target, script).write_to(path)
    worker.open_queue(str(path)).close()
    with pytest.raises(sqlite3.IntegrityError):
        write_rows(path, model.State((JOB, second_job)))


@pytest.mark.should
def test_a_new_queue_has_only_the_tables_of_the_model(worker, path):
    worker.open_queue(str(path)).close()
    assert {name for kind, name, _ in schema_of(path) if kind == "table"} == set(model.State._fields)


@pytest.mark.should
def test_without_a_migration_the_file_of_another_program_keeps_its_schema(programs, worker, path):
    changed = []
    for script in (SHIPPED, EXERCISE):
        file = path.with_stem(script)
        old_file(programs["worker"].target, script).write_to(file)
        schema = schema_of(file)
        worker.open_queue(str(file)).close()
        changed += [script] if schema_of(file) != schema else []
    assert changed != [EXERCISE]


def test_a_row_number_is_never_used_again(worker, path):
    with closing(worker.open_queue(str(path))) as con:
        write_rows(path, model.State((JOB,), (model.Audit(1, "a", 1, 0, "why"),)))
        assert sorted(select(con, "SELECT name, seq FROM sqlite_sequence")) == [("jobs", 1), ("redrives", 1)]


def test_the_connection_has_the_settings_of_the_exercise_also_while_it_writes(worker, path, settings):
    with closing(worker.open_queue(str(path))) as con:
        seen = [settings_of(con)]

        def fault(_hook):
            seen.append(settings_of(con))

        write_rows(path, model.State((JOB,)))
        worker.finish(con, worker.claim(con, "w", 0, 100, fault), "permanent", 0, 0, fault)
        worker.redrive(con, "a", 0, 100, "why", fault)
    assert seen == [settings] * len(seen)


def test_an_empty_file_becomes_a_queue(worker, path):
    path.touch()  # as a process leaves it that is killed before it has created the tables
    worker.open_queue(str(path)).close()
    assert Worker.read_committed(path) == model.State()


@pytest.mark.parametrize("mode", ["delete", "wal"])
def test_a_file_in_another_journal_mode_is_switched(worker, path, create_queue, settings, mode):
    create_queue(path)
    run_sql(path, f"PRAGMA journal_mode = {mode}")
    with closing(worker.open_queue(str(path))) as con:
        assert settings_of(con) == settings


def test_a_file_that_cannot_leave_wal_mode_is_refused(worker, path, create_queue, journal_mode):
    if journal_mode == "wal":
        pytest.skip("the file need not leave it")
    create_queue(path)
    run_sql(path, "PRAGMA journal_mode = wal")
    with closing(sqlite3.connect(path)) as other:
        other.execute("SELECT * FROM jobs").fetchall()
        with pytest.raises(Exception):  # noqa: B017, PT011 - the exercise specifies no error
            worker.open_queue(str(path)).close()


def test_the_parameters_have_the_names_of_the_exercise(worker, path):
    worker.open_queue(path=str(path)).close()
    assert worker.run_file(path=str(path), owner="w", clock=lambda: 0, send=Returning(), jitter=1, lease_ms=1) is None


def test_a_failure_to_initialize_closes_the_connection_and_keeps_the_file(worker, path):
    path.write_text("This is no database. " * 1000)
    with pytest.raises(sqlite3.DatabaseError) as raised:  # its traceback keeps a leaked connection alive
        worker.open_queue(str(path))
    assert count_descriptors(path) == 0, raised
    assert path.read_text() == "This is no database. " * 1000


@pytest.mark.parametrize(
    "error", [sqlite3.OperationalError, OSError, pytest.param(Cancelled, marks=pytest.mark.should)]
)
def test_a_failure_at_any_statement_of_the_opening_closes_the_connection(programs, path, error):
    for position in itertools.count():
        file = path.with_stem(f"new{position}")
        with failing_statement(programs["worker"].target, error) as (worker, trap):
            trap.position = position
            with suppress(error):
                worker.open_queue(str(file)).close()
            assert count_descriptors(file) == 0, f"the connection stays open if {trap.statement!r} fails"
        with closing(sqlite3.connect(file)) as con:
            tables = con.execute("SELECT name FROM sqlite_master WHERE name IN ('jobs', 'redrives')").fetchall()
        assert len(tables) != 1, f"only one table exists if {trap.statement!r} fails"
        if trap.statement is None:
            break


# run_file


def run_file(worker, path, send=lambda _event: True):
    return worker.run_file(str(path), "w", lambda: 0, send, 1)


@pytest.mark.parametrize(
    "prepare",
    [lambda _path: None, lambda path: path.mkdir(), lambda path: path.symlink_to("missing.db"), os.mkfifo],
    ids=["nothing", "a directory", "a dangling link", "a pipe"],
)
def test_run_file_needs_a_regular_file_and_creates_none(worker, path, prepare):
    prepare(path)
    before = list(path.parent.iterdir())
    with pytest.raises(FileNotFoundError):
        run_file(worker, path)
    assert list(path.parent.iterdir()) == before


def test_run_file_creates_no_directory(worker, path):
    with pytest.raises(FileNotFoundError):
        run_file(worker, path / "queue.db")
    assert not path.exists()


@pytest.mark.should
def test_run_file_takes_a_path_object_with_any_name(worker, path, create_queue):
    file = path.with_name("A b?c#d%41")
    create_queue(file, JOB)
    assert worker.run_file(file, "w", lambda: 0, lambda _event: True, 1) == {"id": "a", "token": 1, "status": "done"}


@pytest.mark.parametrize("script", [EXERCISE, SHIPPED])
def test_run_file_rolls_back_a_hot_journal_and_goes_on(programs, worker, path, script):
    start = old_file(programs["worker"].target, script, has_crashed=True)
    start.write_to(path)
    CALL_LOG.comment(f"the file is {start.description}")
    result = worker.run_file(str(path), "w", lambda: 50, lambda _event: True, 1)
    Model(start.rows).check(Call("run_once", "w", 50, ACCEPTED, 50, 1, 1000), result, Worker.read_committed(path))


def test_run_file_opens_its_connection_as_open_queue_does_and_closes_it(worker, path, create_queue, settings):
    create_queue(path, JOB)
    connections = []
    seen = []

    def send(_event):
        connections.extend(connections_to(path))  # which keeps the garbage collector from closing them
        seen.extend(map(settings_of, connections))
        return True

    run_file(worker, path, send)
    assert seen == [settings]
    assert count_descriptors(path) == 0


def connections_to(path):
    connections = []
    for con in gc.get_objects():
        if issubclass(type(con), sqlite3.Connection):  # isinstance would make lazy proxies load their objects
            with suppress(sqlite3.ProgrammingError):  # it is closed, or belongs to another thread
                if select(con, "PRAGMA database_list")[0][2] == str(path.resolve()):
                    connections.append(con)
    return connections


def test_run_file_closes_its_connection_after_an_error(worker, path, create_queue):
    create_queue(path, JOB)
    with pytest.raises(worker.BadAck) as raised:  # its traceback keeps a leaked connection alive
        run_file(worker, path, lambda _event: None)
    assert count_descriptors(path) == 0, raised
    assert Worker.read_committed(path).jobs[0].status == "leased"


def test_run_file_closes_its_connection_if_there_is_no_job(worker, path, create_queue):
    create_queue(path)
    connections = []

    def clock():
        connections.extend(connections_to(path))  # which keeps the garbage collector from closing them
        return 0

    assert worker.run_file(str(path), "w", clock, Returning(), 1) is None
    assert count_descriptors(path) == 0


@pytest.mark.parametrize("error", [OSError, ValueError, pytest.param(Cancelled, marks=pytest.mark.should)])
def test_run_file_closes_its_connection_whatever_send_raises(worker, path, create_queue, error):
    create_queue(path, JOB)
    with pytest.raises(error) as raised:  # its traceback keeps a leaked connection alive
        run_file(worker, path, Returning(error))
    assert count_descriptors(path) == 0, raised
