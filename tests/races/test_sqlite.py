import itertools
import runpy
import sqlite3
from contextlib import closing
from functools import partial
from pathlib import Path
from sqlite3 import connect as connect_early

import apsw
import pytest
import sqlalchemy

import fencepost
from fencepost.base.errors import ConfigError

COUNTER = "CREATE TABLE counter (id INTEGER PRIMARY KEY, value INT); INSERT INTO counter VALUES (1, 0);"
READ = "SELECT value FROM counter WHERE id = 1"
INCREMENT = "UPDATE counter SET value = value + 1 WHERE id = 1"


@pytest.fixture(params=["DELETE", "WAL"])
def path(request, tmp_path):
    path = tmp_path / "app.db"
    execute(path, f"PRAGMA journal_mode = {request.param}; {COUNTER}")
    return path


@pytest.fixture
def plain_path(tmp_path):
    execute(tmp_path / "app.db", COUNTER)
    return tmp_path / "app.db"


def connect(path):
    connection = sqlite3.connect(path, isolation_level=None)
    connection.execute("PRAGMA synchronous = OFF")
    return closing(connection)


def execute(path, script):
    with connect(path) as connection:
        connection.executescript(script)


def query(path, sql):
    with connect(path) as connection:
        return connection.execute(sql).fetchall()


def increment(path, begin=None):
    with connect(path) as connection, connection:
        if begin:
            connection.execute(begin)
        (value,) = connection.execute(READ).fetchone()
        connection.execute("UPDATE counter SET value = ? WHERE id = 1", [value + 1])


def test_a_lost_update_is_found(path):
    with fencepost.sqlite(path), pytest.raises(fencepost.RaceFound, match="UPDATE counter SET value = 1") as found:
        fencepost.race(partial(increment, path), partial(increment, path))
    assert found.value.anomaly.startswith("lost update")
    assert query(path, READ) == [(0,)]


def test_an_immediate_transaction_is_correct(path):
    actor = partial(increment, path, "BEGIN IMMEDIATE")
    with fencepost.sqlite(path):
        assert fencepost.race(actor, actor, tolerate=()).complete


def test_a_deferred_transaction_may_be_refused(path):
    actor = partial(increment, path, "BEGIN")
    with fencepost.sqlite(path):
        assert fencepost.race(actor, actor).complete
        with pytest.raises(fencepost.RaceFound, match="database is locked"):
            fencepost.race(actor, actor, tolerate=())


def test_a_check_reads_the_database(path):
    actor = partial(increment, path)
    with fencepost.sqlite(path), pytest.raises(fencepost.RaceFound):
        fencepost.race(actor, actor, check=lambda: query(path, READ) == [(2,)])


def test_the_order_of_rowids_is_no_race(path):
    execute(path, "CREATE TABLE a (id INTEGER PRIMARY KEY, who); CREATE TABLE b (id INTEGER PRIMARY KEY, who)")

    def insert(who):
        execute(path, f"INSERT INTO a (who) VALUES ('{who}'); INSERT INTO b (who) VALUES ('{who}')")

    with fencepost.sqlite(path):
        assert fencepost.race(partial(insert, "ann"), partial(insert, "bob")).complete


def test_a_failure_says_that_returned_rowids_may_be_its_only_cause(plain_path):
    execute(plain_path, "CREATE TABLE a (id INTEGER PRIMARY KEY); CREATE TABLE b (id INTEGER PRIMARY KEY)")

    def insert():
        with connect(plain_path) as connection:
            return [connection.execute(f"INSERT INTO {table} DEFAULT VALUES").lastrowid for table in "ab"]

    def insert_and_increment():
        increment(plain_path)
        return insert()

    with fencepost.sqlite(plain_path):
        with pytest.raises(fencepost.RaceFound, match="who got which new id"):
            fencepost.race(insert, insert)
        with pytest.raises(fencepost.RaceFound, match="lost update") as found:
            fencepost.race(insert_and_increment, partial(increment, plain_path))
    assert "who got which new id" not in str(found.value)


def test_the_pool_of_an_engine_serves_several_blocks(path):
    engine = sqlalchemy.create_engine(f"sqlite:///{path}", pool_pre_ping=True)

    def add(*, is_atomic):
        with engine.begin() as connection:
            value = connection.exec_driver_sql(READ).scalar_one()
            connection.exec_driver_sql(INCREMENT if is_atomic else f"UPDATE counter SET value = {value + 1}")

    with fencepost.sqlite(path):
        assert fencepost.race(partial(add, is_atomic=True), partial(add, is_atomic=True)).complete
    with fencepost.sqlite(path), pytest.raises(fencepost.RaceFound):
        fencepost.race(partial(add, is_atomic=False), partial(add, is_atomic=False))
    engine.dispose()


def test_a_connection_that_has_only_looked_for_temporary_tables_is_like_any_other(path):
    with fencepost.sqlite(path), connect(path) as first, connect(path) as second:
        first.execute(
            "PRAGMA temp.table_info(counter)"
        )  # as SQLAlchemy's create_all does with one connection of its pool
        pool = itertools.cycle([first, second])

        def add():
            next(pool).execute(INCREMENT)

        assert fencepost.race(add, partial(query, path, READ)).complete


RICH_SCHEMA = """
CREATE TABLE numbered (id INTEGER PRIMARY KEY AUTOINCREMENT, data BLOB, size AS (length(data)));
CREATE TABLE sparse ("a ""b" TEXT);
CREATE TABLE keyed (key TEXT PRIMARY KEY, parent REFERENCES NUMBERED, gone REFERENCES missing) WITHOUT ROWID;
CREATE TRIGGER audit AFTER INSERT ON numbered BEGIN INSERT INTO sparse VALUES ('audit'); END;
CREATE VIRTUAL TABLE search USING fts5 (body);
INSERT INTO numbered (data) VALUES (x'00ff'), (x'01');
DELETE FROM numbered WHERE id = 2;
INSERT INTO sparse (rowid, "a ""b") VALUES (77, CAST(x'ff' AS TEXT));
INSERT INTO keyed VALUES ('a', 1, NULL);
INSERT INTO search VALUES ('old words');
"""
CHANGES = """
BEGIN IMMEDIATE;
INSERT INTO numbered (data) VALUES (x'02');
DELETE FROM keyed;
INSERT INTO search VALUES ('new words');
CREATE TABLE IF NOT EXISTS extra (id);
PRAGMA user_version = 3;
COMMIT;
"""


def pages(path):
    """Return the database without its header, which counts the changes, and the settings in that header."""
    with connect(path) as connection:
        settings = [connection.execute(f"PRAGMA {name}").fetchone() for name in ("user_version", "journal_mode")]
        return settings, connection.serialize()[100:]


def test_each_schedule_starts_from_exactly_the_same_database(path):
    execute(path, RICH_SCHEMA)
    before = pages(path)
    seen = []
    with fencepost.sqlite(path), connect(path) as first, connect(path) as second:

        def look():
            seen.append((pages(path), first.execute("SELECT count(*) FROM search('words')").fetchall()))

        report = fencepost.race(
            lambda: first.executescript(CHANGES) and None, lambda: second.executescript(CHANGES) and None, reset=look
        )
    assert report.complete
    assert len(seen) > 2
    assert seen == [(before, [(1,)])] * len(seen)
    assert pages(path) == before


def test_the_database_is_restored_after_an_interrupt(path):
    before = pages(path)

    def interrupt():
        raise KeyboardInterrupt

    with fencepost.sqlite(path), connect(path) as connection:

        def leave_everything_open():
            connection.execute(INCREMENT)
            connection.execute("BEGIN")
            connection.execute(INCREMENT)
            return connection.execute("SELECT * FROM counter")

        with pytest.raises(KeyboardInterrupt):
            fencepost.race(leave_everything_open, partial(query, path, READ), check=interrupt)
        assert not connection.in_transaction
    assert pages(path) == before


def test_a_journal_mode_that_an_actor_has_set_is_undone(plain_path):
    actor = partial(execute, plain_path, f"PRAGMA journal_mode = WAL; {INCREMENT}")
    with fencepost.sqlite(plain_path):
        assert fencepost.race(actor, actor).complete
    assert query(plain_path, "PRAGMA journal_mode") == [("delete",)]


def race_with(path, other):
    """Race two actors that use the database visibly, and one of which also calls ``other``."""

    def actor():
        query(path, READ)
        other()

    return fencepost.race(actor, partial(query, path, READ))


def test_a_connection_from_before_the_block_is_refused(path):
    with closing(sqlite3.connect(path, check_same_thread=False)) as early, fencepost.sqlite(path):
        with pytest.raises(fencepost.Inconclusive, match="was opened outside of"):
            race_with(path, lambda: early.execute(READ).fetchall())
        early.close()
        assert race_with(path, lambda: None).complete


@pytest.mark.parametrize(("opener", "message"), [(connect_early, "from sqlite3 import"), (apsw.Connection, "apsw")])
def test_a_connection_that_bypasses_the_patch_is_refused(plain_path, opener, message):
    def write_unseen():
        with closing(opener(str(plain_path))) as connection, connection:
            connection.execute(INCREMENT)

    with fencepost.sqlite(plain_path), pytest.raises(fencepost.Inconclusive, match=message):
        race_with(plain_path, write_unseen)
    assert query(plain_path, READ) == [(0,)]


def test_an_uncommitted_seed_is_refused_and_kept(path):
    with fencepost.sqlite(path), connect(path) as connection:
        connection.executescript(f"BEGIN; {INCREMENT}")
        with pytest.raises(fencepost.Inconclusive, match="commit"):
            race_with(path, lambda: None)
        connection.commit()
    assert query(path, READ) == [(1,)]


@pytest.mark.parametrize(("content", "message"), [(None, "there is no database"), (b"text" * 99, "not a database")])
def test_a_file_that_is_no_database_is_left_alone(tmp_path, content, message):
    path = tmp_path / "app.db"
    if content:
        path.write_bytes(content)
    with fencepost.sqlite(path), pytest.raises(fencepost.Inconclusive, match=message):
        race_with(path, lambda: None)
    assert [file.read_bytes() for file in tmp_path.iterdir()] == ([content] if content else [])


@pytest.mark.parametrize(
    ("name", "message"),
    [(":memory:", "in-memory"), ("file:memorydb_default?mode=memory&cache=shared", "TEST"), ("sqlite:///a.db", "URL")],
)
def test_a_name_that_is_no_path_is_refused(name, message):
    with pytest.raises(ConfigError, match=message), fencepost.sqlite(name):
        pass


def test_the_block_leaves_sqlite3_as_it_was(plain_path):
    before = dict(vars(sqlite3))
    with fencepost.sqlite(plain_path):
        connection = sqlite3.connect(plain_path)
        cursor = connection.execute(READ)
    assert vars(sqlite3) == before
    assert cursor.fetchall() == connection.execute(READ).fetchall() == [(0,)]
    connection.close()


LIBRARY = """\
def increment(connection):
    (value,) = connection.execute("SELECT value FROM counter WHERE id = 1").fetchone()
    connection.execute("UPDATE counter SET value = ? WHERE id = 1", [value + 1])

def fetch(connection, sql, *parameters):
    return connection.execute(sql, parameters).fetchone()
"""


@pytest.fixture
def library(tmp_path):
    """The functions of an installed package."""
    file = tmp_path / "site-packages" / "counters.py"
    file.parent.mkdir()
    file.write_text(LIBRARY)
    return runpy.run_path(str(file))


def lines_of_race(path, function):
    """Race two calls of a function, and return the file and the line of the finding, and those of its timeline."""

    def actor():
        with connect(path) as connection:
            function(connection)

    with fencepost.sqlite(path), pytest.raises(fencepost.RaceFound) as found:
        fencepost.race(actor, actor)
    diagnostic = found.value.diagnostic
    locations = [diagnostic.location, *(entry.location for entry in diagnostic.timeline if entry.location)]
    return {(Path(location.path).name, location.line) for location in locations}


def test_a_race_within_one_call_of_a_library_is_shown_at_the_lines_of_that_library(plain_path, library):
    assert lines_of_race(plain_path, library["increment"]) == {("counters.py", 2), ("counters.py", 3)}


def test_a_race_between_two_calls_of_a_library_is_shown_at_the_lines_of_the_user(plain_path, library):
    def add_one(connection):
        (value,) = library["fetch"](connection, READ)
        library["fetch"](connection, "UPDATE counter SET value = ? WHERE id = 1", value + 1)

    start = add_one.__code__.co_firstlineno
    assert lines_of_race(plain_path, add_one) == {("test_sqlite.py", start + 1), ("test_sqlite.py", start + 2)}
