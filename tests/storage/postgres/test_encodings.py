"""The user's server may have any encoding. ``initdb --no-locale`` gives SQL_ASCII, which stores bytes as they come."""

import contextlib
import shutil
from dataclasses import replace

import psycopg2
import pytest

import fencepost
from fencepost import worker_postgres
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, RunSettings, Status
from fencepost.program.postgres_admin import while_read
from fencepost.storage.postgres import cluster
from fencepost.storage.postgres import connection as own_connection
from fencepost.storage.postgres.server import SERVER_VARIABLE, choose_server
from fencepost.storage.postgres.snapshots import read_schema, read_snapshot, write_snapshot
from fencepost.storage.resources import Resources
from tests.check_files import run_checks, write_check_file
from tests.web.conftest import PROJECTS, Project

CHECK_FILE = """
import asyncpg
async def open(url):
    con = await asyncpg.connect(url)
    await con.execute("CREATE TABLE IF NOT EXISTS zähler AS SELECT 'Zoë' AS name, 0 AS größe")
    return con
async def add(con): await con.execute("UPDATE zähler SET größe = größe + 1 WHERE name = $1", "Zoë")
async def add_unsafely(con):
    size = await con.fetchval("SELECT größe FROM zähler")
    await con.execute("UPDATE zähler SET größe = $1, name = 'Zoë'", size + 1)
async def read(con): return tuple(await con.fetchrow("SELECT * FROM zähler"))
"""
OWN_DRIVERS = ["psycopg", "psycopg2", "pg8000"]


@pytest.fixture(scope="module", params=["SQL_ASCII", "LATIN1"])
def server_url(request):
    options = [option for option in cluster.INITDB_OPTIONS if not option.startswith(("--encoding", "--builtin"))]
    with Resources() as resources:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(
                cluster, "INITDB_OPTIONS", [*options, "--locale-provider=libc", f"--encoding={request.param}"]
            )
            url = cluster.Cluster(resources).url
        assert execute(url.text, "UTF8", "SHOW server_encoding") == [(request.param,)]
        yield url


def execute(url, encoding, statement, *parameters):
    with contextlib.closing(psycopg2.connect(url, client_encoding=encoding)) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute(statement, parameters)
        return cursor.fetchall() if cursor.description else None


@pytest.mark.slow
def test_the_gate_tells_right_from_wrong(server_url, tmp_path):
    answers, blocked, racy = run_checks(
        write_check_file(tmp_path, CHECK_FILE),
        Check("answers", "all"),
        Check("blocked", "add", effort=0.1),
        Check("interleave", "add_unsafely"),
        settings=RunSettings(database=server_url.text),
    )
    assert "  ('Zoë', 0)           after read()" in answers.output
    assert blocked.status is Status.PASSED, blocked.message
    assert racy.status is Status.FAILED
    assert racy.finding.reproduction is Reproduction.CONFIRMED


@pytest.mark.parametrize("client_encoding", ["UTF8", "LATIN1"])
def test_a_snapshot_restores_what_any_client_has_written(server_url, client_encoding):
    server = replace(choose_server(server_url.text), driver="psycopg")
    with fencepost.postgres(server_url.text) as url:
        execute(url, client_encoding, "CREATE TABLE people AS SELECT %s AS name", "Zoë")
        with server.connect(url.partition("?")[0].rpartition("/")[2]) as connection:
            snapshot = read_snapshot(connection, read_schema(connection))
            execute(url, client_encoding, "DELETE FROM people")
            write_snapshot(connection, snapshot, expect_one_row=False)
        assert execute(url, client_encoding, "TABLE people") == [("Zoë",)]


def test_the_shipped_queue_returns_text(server_url):
    with fencepost.postgres(server_url.text) as url, contextlib.closing(worker_postgres.open_queue(str(url))) as queue:
        worker_postgres.enqueue(queue, {"id": "a", "qty": 1}, now_ms=0, ttl_ms=1000)
        ticket = worker_postgres.claim(queue, "w", now_ms=0)
        assert (ticket["id"], ticket["owner"]) == ("a", "w")
        assert worker_postgres.finish(queue, ticket, "ok", now_ms=0) == "done"


def test_a_reproducer_can_lock_the_tables(server_url):
    with fencepost.postgres(server_url.text) as url:
        execute(url, "UTF8", "CREATE TABLE zähler ()")
        with while_read("EXCLUSIVE", address=url), pytest.raises(psycopg2.errors.LockNotAvailable):
            execute(url, "UTF8", "BEGIN; LOCK zähler NOWAIT")


@pytest.mark.slow
@pytest.mark.parametrize("own_driver", OWN_DRIVERS)
@pytest.mark.parametrize(("client_encoding", "table"), [("UTF8", "zähler"), ("LATIN1", "counter")])
def test_a_race_is_found_and_undone(server_url, own_driver, client_encoding, table, monkeypatch):
    monkeypatch.setattr(own_connection, "_LIBPQ_DRIVERS", {own_driver} - {"pg8000"})
    with fencepost.postgres(server_url.text) as url:

        def append():
            ((name,),) = execute(url, client_encoding, f"TABLE {table}")
            execute(url, client_encoding, f"UPDATE {table} SET name = %s", name + "é")

        def append_atomically():
            execute(url, client_encoding, f"UPDATE {table} SET name = name || %s", "é")

        execute(url, client_encoding, f"CREATE TABLE {table} AS SELECT %s AS name", "Zoë\\'")
        fencepost.race(append_atomically, append_atomically)
        with pytest.raises(fencepost.RaceFound, match=f"{table} holds .name=Zo") as found:
            fencepost.race(append, append)
        assert all(line.isprintable() for line in str(found.value).splitlines())
        assert execute(url, client_encoding, f"TABLE {table}") == [("Zoë\\'",)]


@pytest.mark.slow
def test_the_plugin_copies_text_that_the_servers_encoding_lacks(server_url, tmp_path, monkeypatch):
    monkeypatch.setenv(SERVER_VARIABLE, server_url.text)
    project = Project(shutil.copytree(PROJECTS / "sqlalchemy_bank", tmp_path / "bank"))
    owner = 'owner: Mapped[str] = mapped_column(default="Zoë €")'
    project.edit([("bank.py", "balance: Mapped[int]", f"balance: Mapped[int]\n    {owner}")])
    outcome = project.run("-k", "flask")
    assert outcome.examined == {"POST /flask/right", "POST /flask/wrong"}
    assert outcome.symptoms().keys() == {"POST /flask/wrong"}
