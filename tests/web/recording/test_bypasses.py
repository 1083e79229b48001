"""A write that bypasses the ORM must keep the run from passing, and nothing else that a driver does may."""

import io
import sqlite3
import warnings
from contextlib import closing

import flask
import pytest
import sqlalchemy
from sqlalchemy.ext.asyncio import create_async_engine

from fencepost.storage.postgres.server import EMPTY_TEMPLATE, Databases, choose_server
from fencepost.web.data.obstacles import Bypassed
from fencepost.web.recording.recorder import Recorder
from tests.web.execution.engines import engine_for, with_connection

WRITE = "UPDATE wallet SET balance = 1"
READ = "SELECT count(*) FROM wallet"


@pytest.fixture
def is_gap():
    """Return a function that runs a view in a request, and tells whether that keeps the run from passing."""
    recorder = Recorder()
    recorder.only_traces = True
    app = flask.Flask(__name__)
    app.testing = True
    views = []

    @app.post("/")
    def index():
        views.pop()()
        return ""

    def is_gap(view):
        views.append(view)
        recorder.is_between_tests = False
        app.test_client().post("/")
        recorder.is_between_tests = True
        assert recorder.results.failures == []
        obstacles = recorder.results.endpoints.pop("POST /").obstacles
        assert all(isinstance(obstacle, Bypassed) for obstacle in obstacles)
        return bool(obstacles)

    recorder.is_between_tests = True
    with recorder.installed():
        yield is_gap


def through_orm(engine, sql):
    with_connection(engine, lambda connection: connection.exec_driver_sql(sql).close())


def through_driver(engine, sql):
    def execute(connection):
        cursor = connection.connection.cursor()
        cursor.execute(sql)
        cursor.close()

    with_connection(engine, execute)


def assert_only_a_raw_write_is_a_gap(is_gap, engine):
    def after_an_error():
        with pytest.raises(sqlalchemy.exc.DBAPIError):
            through_orm(engine, "SELECT * FROM missing")
        through_driver(engine, WRITE)

    assert not is_gap(lambda: through_orm(engine, WRITE))
    assert not is_gap(lambda: through_driver(engine, READ))
    assert not is_gap(lambda: (through_driver(engine, READ), through_orm(engine, WRITE)))
    assert is_gap(lambda: through_driver(engine, WRITE))
    assert is_gap(lambda: (through_orm(engine, WRITE), through_driver(engine, WRITE)))
    assert is_gap(lambda: (through_driver(engine, WRITE), through_orm(engine, WRITE)))
    assert is_gap(after_an_error)


@pytest.fixture
def file(tmp_path):
    with closing(sqlite3.connect(tmp_path / "test.db")) as connection:
        connection.execute("CREATE TABLE wallet (balance)")
    return tmp_path / "test.db"


@pytest.mark.parametrize(
    ("create", "driver"), [(sqlalchemy.create_engine, "pysqlite"), (create_async_engine, "aiosqlite")]
)
def test_sqlite(is_gap, file, create, driver):
    assert_only_a_raw_write_is_a_gap(is_gap, create(f"sqlite+{driver}:///{file}", poolclass=sqlalchemy.NullPool))


def test_a_connection_of_its_own_counts_only_for_the_database_of_the_orm(is_gap, file):
    def write_to(name):
        with closing(sqlite3.connect(name, uri=True)) as connection:
            connection.executescript(f"CREATE TABLE IF NOT EXISTS wallet (balance); {WRITE}")

    through_orm(sqlalchemy.create_engine(f"sqlite:///{file}", poolclass=sqlalchemy.NullPool), READ)
    assert is_gap(lambda: write_to(file))
    assert is_gap(lambda: write_to(f"file:{file}?mode=rw"))
    assert not is_gap(lambda: write_to(file.with_name("export.db")))
    assert not is_gap(lambda: write_to(":memory:"))


def test_a_warning_of_the_driver_still_names_its_caller(is_gap):
    class Loud:
        def __conform__(self, _protocol):
            warnings.warn("old", stacklevel=2)
            return 1

    with closing(sqlite3.connect(":memory:")) as connection, pytest.warns(UserWarning, match="old") as caught:
        is_gap(lambda: connection.execute("SELECT ?", [Loud()]))
    assert caught[0].filename == __file__


@pytest.fixture(scope="module")
def engine_with():
    server = choose_server(None)
    name = f"{server.run_name}_bypasses"
    Databases(server).create(name, template=EMPTY_TEMPLATE)
    with engine_for(server, name).begin() as connection:
        connection.exec_driver_sql(f"""
            CREATE TABLE wallet (balance int);
            CREATE FUNCTION spend() RETURNS void LANGUAGE sql AS '{WRITE}'""")
    return lambda driver: engine_for(server, name, driver)


@pytest.mark.slow
@pytest.mark.parametrize("driver", ["psycopg2", "psycopg", "pg8000", "asyncpg"])
def test_postgres(is_gap, engine_with, driver):
    engine = engine_with(driver)
    assert_only_a_raw_write_is_a_gap(is_gap, engine)
    if not engine.dialect.is_async:
        assert is_gap(lambda: through_driver(engine, "SELECT spend()"))


@pytest.mark.slow
def test_a_copy_counts_only_into_a_table(is_gap, engine_with):
    with closing(engine_with("psycopg2").raw_connection()) as connection:
        cursor = connection.cursor()
        assert is_gap(lambda: cursor.copy_from(io.StringIO("1"), "wallet"))
        assert is_gap(lambda: cursor.copy_expert("COPY wallet (balance) FROM STDIN", io.StringIO("1")))
        assert not is_gap(lambda: cursor.copy_expert("COPY (SELECT * FROM wallet) TO STDOUT", io.StringIO()))


@pytest.mark.slow
def test_the_run_is_unknown_until_the_writes_are_accepted(project):
    till = project("raw_writes")
    outcome = till.run("-k", "not partly")
    assert (outcome.exit_status, outcome.report["status"]) == (2, "unknown")
    assert [error.partition(" writes through a raw connection")[0] for error in outcome.report["errors"]] == [
        "POST /raw",
        "POST /direct",
    ]
    assert "(at till.py:19); execute that SQL with" in outcome.report["errors"][0]
    assert outcome.report["not_examined"]["does not write to the database in any test"] == ["POST /look"]
    assert till.run("-k", "not partly", "--fencepost-accept").exit_status == 0

    outcome = till.run()
    assert (outcome.exit_status, outcome.symptoms()) == (1, {"POST /partly": {"lost-update"}})
    assert [error.split()[1] for error in outcome.report["errors"]] == ["/partly"]
