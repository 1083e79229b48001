"""``open_queue`` creates the schema and the settings of the exercise, and ``run_file`` owns its connection."""

import gc
import itertools
import os
import sqlite3
from contextlib import closing, suppress

import pytest

from chaos.targets import Worker, select
from model import worker as model
from model.calls import Call
from model.tables import row_types
from stateful_tests.execution.call_log import CALL_LOG
from stateful_tests.execution.callbacks import Cancelled, Returning
from stateful_tests.execution.database import write_rows
from stateful_tests.execution.failing_statements import failing_statement
from stateful_tests.execution.files import count_descriptors

SCHEMA = """
CREATE TABLE jobs (seq INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL UNIQUE, qty INTEGER NOT NULL,
  status TEXT NOT NULL CHECK(status IN ('pending','leased','done','dead')),
  attempts INTEGER NOT NULL, max_attempts INTEGER NOT NULL, token INTEGER NOT NULL,
  available_at INTEGER NOT NULL, deadline INTEGER NOT NULL, owner TEXT, lease_until INTEGER, reason TEXT);
CREATE TABLE redrives (seq INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL, token INTEGER NOT NULL,
  at_ms INTEGER NOT NULL, note TEXT NOT NULL);
"""
SETTINGS = {"isolation_level": None, "busy_timeout": 1000, "journal_mode": "delete", "synchronous": 2}  # 2 is FULL
JOB = model.Job(1, "a", 5, "pending", attempts=0, max_attempts=3, token=0, available_at=0, deadline=60_000)


def settings_of(con):
    pragmas = {name: select(con, f"PRAGMA {name}")[0][0] for name in SETTINGS if name != "isolation_level"}
    return {"isolation_level": con.isolation_level, **pragmas}


def create_as_another_program(path, journal_mode="DELETE"):
    with closing(sqlite3.connect(path)) as con:
        con.executescript(f"PRAGMA journal_mode = {journal_mode}; {SCHEMA}")
    CALL_LOG.comment(
        "the file exists, with the schema of the exercise; open_queue must add anything else that it needs"
    )


# open_queue


def test_a_new_queue_has_the_columns_of_the_exercise(worker, path):
    with closing(worker.open_queue(str(path))) as con, closing(sqlite3.connect(":memory:")) as expected:
        expected.executescript(SCHEMA)
        for table, row_type in row_types(model.State).items():
            columns = select(con, f"PRAGMA table_info({table})")
            assert [name for _, name, *_ in columns] == list(row_type._fields)
            # Further columns may follow those of the exercise, if the model has them, too.
            for position, column in enumerate(select(expected, f"PRAGMA table_info({table})")):
                assert columns[position] == column


@pytest.mark.parametrize("second_job", [JOB._replace(seq=2), JOB._replace(seq=2, id="b", status="lost")])
def test_a_new_queue_has_the_constraints_of_the_exercise(worker, path, second_job):
    worker.open_queue(str(path)).close()
    with pytest.raises(sqlite3.IntegrityError):
        write_rows(path, model.State((JOB, second_job)))


def test_a_row_number_is_never_used_again(worker, path):
    with closing(worker.open_queue(str(path))) as con:
        write_rows(path, model.State((JOB,), (model.Audit(1, "a", 1, 0, "why"),)))
        assert sorted(select(con, "SELECT name, seq FROM sqlite_sequence")) == [("jobs", 1), ("redrives", 1)]


def test_the_connection_has_the_settings_of_the_exercise_also_while_it_writes(worker, path):
    with closing(worker.open_queue(str(path))) as con:
        seen = [settings_of(con)]

        def fault(_hook):
            seen.append(settings_of(con))

        write_rows(path, model.State((JOB,)))
        worker.finish(con, worker.claim(con, "w", 0, 100, fault), "permanent", 0, 0, fault)
        worker.redrive(con, "a", 0, 100, "why", fault)
    assert seen == [SETTINGS] * len(seen)


def test_an_empty_file_becomes_a_queue(worker, path):
    path.touch()  # as a process leaves it that is killed before it has created the tables
    worker.open_queue(str(path)).close()
    assert Worker.read_committed(path) == model.State()


@pytest.mark.should
@pytest.mark.parametrize("table", ["jobs", "redrives"])
def test_a_missing_table_is_created_and_the_other_keeps_its_rows(worker, path, table):
    state = model.State((JOB,), (model.Audit(1, "a", 1, 0, "why"),))
    create_as_another_program(path)
    write_rows(path, state)
    with closing(sqlite3.connect(path)) as con:
        con.execute(f"DROP TABLE {table}")
    worker.open_queue(str(path)).close()
    assert Worker.read_committed(path) == state._replace(**{table: ()})


def test_opening_keeps_every_row(worker, path):
    leased = JOB._replace(seq=2, id="b", status="leased", attempts=1, token=1, owner="v", lease_until=1)
    settled = (JOB._replace(seq=3, id="c", status="done"), JOB._replace(seq=4, id="d", status="dead"))
    state = model.State((JOB, leased, *settled), (model.Audit(1, "a", 1, 0, "why"),))
    create_as_another_program(path)
    write_rows(path, state)
    worker.open_queue(str(path)).close()
    assert Worker.read_committed(path) == state


def test_a_file_in_wal_mode_is_switched(worker, path):
    create_as_another_program(path, "WAL")
    with closing(worker.open_queue(str(path))) as con:
        assert settings_of(con) == SETTINGS


def test_a_file_that_cannot_leave_wal_mode_is_refused(worker, path):
    create_as_another_program(path, "WAL")
    with closing(sqlite3.connect(path)) as other:
        other.execute("SELECT * FROM jobs").fetchall()
        with pytest.raises(Exception):  # noqa: B017, PT011 - the exercise specifies no error
            worker.open_queue(str(path)).close()


def test_another_process_may_create_the_tables_just_before_the_write_lock_is_taken(programs, path, monkeypatch):
    connect = sqlite3.connect

    def create_tables_first(sql):
        if sql.strip().upper().startswith("BEGIN"):
            with closing(connect(path, timeout=0)) as other:
                other.executescript(SCHEMA)

    def connect_and_trace(*arguments, **keywords):
        con = connect(*arguments, **keywords)
        con.set_trace_callback(create_tables_first)
        return con

    monkeypatch.setattr(sqlite3, "connect", connect_and_trace)
    CALL_LOG.attach(programs["worker"].target.load()).open_queue(str(path)).close()
    monkeypatch.undo()
    assert Worker.read_committed(path) == model.State()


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


@pytest.mark.parametrize("created_by_another_program", [False, True])
def test_a_large_queue_matches_the_model(programs, path, created_by_another_program):
    """Most of the jobs are done, out of time or not due. An index or a LIMIT must not change any result."""
    if created_by_another_program:
        create_as_another_program(path)
    now_ms = 10**12
    due = JOB._replace(deadline=now_ms + 100)
    expired = due._replace(status="leased", attempts=1, token=1, owner="v", lease_until=now_ms)
    kinds = [
        *[JOB._replace(status="done")] * 600,
        *[due._replace(available_at=now_ms + 1)] * 600,
        expired,
        *[JOB, expired._replace(attempts=3)] * 600,
        due,
    ]
    jobs = tuple(job._replace(seq=seq, id=f"job{seq}") for seq, job in enumerate(kinds, start=1))
    audits = tuple(model.Audit(seq, "job1202", 0, 0, "why") for seq in range(1, 2000))

    with programs["worker"].database(model.State(jobs, audits), path) as database:
        for _ in range(3):
            database.check_call(Call("claim", "w", now_ms, 50))
        database.check_call(Call("claim", "w", now_ms + 1, 50))
        database.check_call(Call("redrive", "job1202", now_ms, 50, "why"))
        database.check_call(Call("enqueue", "new", 5, now_ms, 50, 3))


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


@pytest.mark.should
def test_run_file_finds_no_file_below_a_file(worker, path):
    path.touch()
    with pytest.raises(FileNotFoundError):
        run_file(worker, path / "queue.db")


def test_run_file_creates_no_directory(worker, path):
    with pytest.raises(FileNotFoundError):
        run_file(worker, path / "queue.db")
    assert not path.exists()


@pytest.mark.should
def test_run_file_takes_a_path_object_with_any_name(worker, path):
    file = path.with_name("A b?c#d%41")
    create_as_another_program(file)
    write_rows(file, model.State((JOB,)))
    assert worker.run_file(file, "w", lambda: 0, lambda _event: True, 1) == {"id": "a", "token": 1, "status": "done"}


def test_run_file_opens_its_connection_as_open_queue_does_and_closes_it(worker, path):
    create_as_another_program(path)
    write_rows(path, model.State((JOB,)))
    connections = []
    seen = []

    def send(_event):
        connections.extend(connections_to(path))  # which keeps the garbage collector from closing them
        seen.extend(map(settings_of, connections))
        return True

    run_file(worker, path, send)
    assert seen == [SETTINGS]
    assert count_descriptors(path) == 0


def connections_to(path):
    connections = []
    for con in gc.get_objects():
        if issubclass(type(con), sqlite3.Connection):  # isinstance would make lazy proxies load their objects
            with suppress(sqlite3.ProgrammingError):  # it is closed, or belongs to another thread
                if select(con, "PRAGMA database_list")[0][2] == str(path.resolve()):
                    connections.append(con)
    return connections


def test_run_file_closes_its_connection_after_an_error(worker, path):
    create_as_another_program(path)
    write_rows(path, model.State((JOB,)))
    with pytest.raises(worker.BadAck) as raised:  # its traceback keeps a leaked connection alive
        run_file(worker, path, lambda _event: None)
    assert count_descriptors(path) == 0, raised
    assert Worker.read_committed(path).jobs[0].status == "leased"


def test_run_file_closes_its_connection_if_there_is_no_job(worker, path):
    create_as_another_program(path)
    connections = []

    def clock():
        connections.extend(connections_to(path))  # which keeps the garbage collector from closing them
        return 0

    assert worker.run_file(str(path), "w", clock, Returning(), 1) is None
    assert count_descriptors(path) == 0


@pytest.mark.parametrize("error", [OSError, ValueError, pytest.param(Cancelled, marks=pytest.mark.should)])
def test_run_file_closes_its_connection_whatever_send_raises(worker, path, error):
    create_as_another_program(path)
    write_rows(path, model.State((JOB,)))
    with pytest.raises(error) as raised:  # its traceback keeps a leaked connection alive
        run_file(worker, path, Returning(error))
    assert count_descriptors(path) == 0, raised
