"""Which statements make a request a writing one."""

import json

import pytest
import sqlalchemy

from fencepost.storage.postgres.server import EMPTY_TEMPLATE, Databases, choose_server
from fencepost.web.adapters.orms.sqlalchemy import hook
from fencepost.web.recording.traces import RequestTrace
from tests.web.execution.engines import engine_for, with_connection


def trace_of(connection, sql):
    trace = RequestTrace()
    with hook(trace.add, sqlalchemy):
        connection.exec_driver_sql(sql)
    assert trace.obstacle is None
    return trace


def test_sqlite_ignores_the_case_of_a_table():
    with sqlalchemy.create_engine("sqlite://", poolclass=sqlalchemy.NullPool).connect() as connection:
        connection.exec_driver_sql('CREATE TABLE "Wallet" (id INT)')
        assert trace_of(connection, "DELETE FROM WALLET").written_tables == {"Wallet"}


def test_a_lock_is_part_of_the_path_although_sqlite_never_sees_it():
    query = sqlalchemy.select(sqlalchemy.table("sqlite_master", sqlalchemy.column("name")))
    traces = {each: RequestTrace() for each in (query, query.limit(1), query.with_for_update())}
    with sqlalchemy.create_engine("sqlite://", poolclass=sqlalchemy.NullPool).connect() as connection:
        for statement, trace in traces.items():
            with hook(trace.add, sqlalchemy):
                connection.execute(statement)
    plain, limited, locking = (trace.path for trace in traces.values())
    assert plain == limited != locking


@pytest.mark.parametrize(
    ("sql", "is_lock"),
    [
        ("select x from t for no key update", True),
        ("SELECT pg_try_advisory_xact_lock(1)", True),
        ("LOCK TABLE t", True),
        ("SELECT x AS lock FROM t", False),
    ],
)
def test_a_lock_in_raw_sql_is_part_of_the_path(server, database, sql, is_lock):
    with engine_for(server, database).begin() as connection:
        assert (trace_of(connection, sql).path != RequestTrace().path) == is_lock


@pytest.fixture(scope="module")
def server():
    return choose_server(None)


@pytest.fixture(scope="module")
def database(server):
    name = f"{server.run_name}_routines"
    Databases(server).create(name, template=EMPTY_TEMPLATE)
    with engine_for(server, name).begin() as connection:
        connection.exec_driver_sql("""
            CREATE TABLE t (x int);
            CREATE FUNCTION direct() RETURNS int LANGUAGE sql AS 'INSERT INTO t VALUES (1) RETURNING x';
            CREATE FUNCTION modern() RETURNS int LANGUAGE sql BEGIN ATOMIC DELETE FROM t RETURNING x; END;
            CREATE FUNCTION indirect() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN direct(); END';
            CREATE FUNCTION dynamic() RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE 'DELETE FROM t'; END$$;
            CREATE FUNCTION reader() RETURNS text LANGUAGE sql AS $$SELECT replace('delete', 'd', '') FROM t$$""")
    return name


@pytest.mark.parametrize("driver", ["psycopg2", "psycopg", "pg8000", "asyncpg"])
def test_only_a_function_that_may_write_selects_a_request(server, database, driver):
    writers = ["direct()", "* FROM public.modern()", "abs(indirect())", "dynamic()"]
    readers = ["reader()", "count(*), lower('A'), random() FROM t", "pg_advisory_xact_lock(1)"]

    def selected(connection):
        return [each for each in writers + readers if trace_of(connection, f"SELECT {each}").snapshot]

    assert with_connection(engine_for(server, database, driver), selected) == writers


@pytest.mark.slow
def test_a_race_is_found_however_its_write_is_spelled(project, server, database, monkeypatch):
    url = sqlalchemy.make_url(server.url.text)
    address = {"HOST": url.host or url.query["host"], "PORT": url.port, "USER": url.username, "PASSWORD": url.password}
    monkeypatch.setenv("DATABASE", json.dumps({"ENGINE": "django.db.backends.postgresql", "NAME": database, **address}))
    outcome = project("django_routines").run("--fencepost-budget=1")
    ways = ["call", "callproc", "cte", "do", "function", "merge", "only"]
    assert outcome.symptoms() == {f"POST /{way}": {"applied-twice"} for way in ways}
    assert outcome.report["not_examined"] == {
        "does not write to the database in any test": ["POST /look"],
        "changes no rows when it is replayed on PostgreSQL": ["POST /idle"],
    }


@pytest.mark.slow
@pytest.mark.usefixtures("django_on_postgres")
def test_a_statement_that_commits_by_itself_is_a_gap(project):
    outcome = project("django_routines").run("committing.py")
    (error,) = outcome.report["errors"]
    assert error.startswith("POST /script has a statement that possibly commits by itself")
    assert outcome.exit_status == 2
