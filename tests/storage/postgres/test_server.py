"""Fencepost's own use of a PostgreSQL server."""

import contextlib
import os
import select
from types import SimpleNamespace

import psutil
import psycopg
import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Check, Runner, RunSettings, Status
from fencepost.storage.postgres import cluster
from fencepost.storage.postgres.clock import _is_blocked
from fencepost.storage.postgres.server import Databases
from fencepost.storage.postgres.snapshots import read_schema, read_snapshot, write_snapshot
from fencepost.storage.resources import Resources

pytestmark = pytest.mark.essential

COUNTER = """
import psycopg
def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute("CREATE TABLE IF NOT EXISTS adds ()")
    return con
def add(con): con.execute("INSERT INTO adds DEFAULT VALUES")
def count(con): return con.execute("SELECT count(*) FROM adds").fetchone()[0]
"""


@pytest.mark.slow
def test_the_users_server_is_never_crashed(server, url, tmp_path):
    (tmp_path / "mine.py").write_text(COUNTER)
    settings = RunSettings(database=server.url.text)
    with contextlib.closing(psycopg.connect(url)) as bystander, Runner(tmp_path / "mine.py", settings) as runner:
        result = runner.run(Check("server", "add", seed=1))
        assert result.status is Status.PASSED
        assert result.stats.by_key()["broken calls"] > 0
        bystander.execute("SELECT 1")  # killing any backend would have ended this session


@pytest.mark.slow
def test_a_runner_exits_without_printing_errors(server, tmp_path, capfd):
    """The interceptors are never uninstalled, so Python finalizes them while it shuts down."""
    (tmp_path / "mine.py").write_text(COUNTER)
    Runner(tmp_path / "mine.py", RunSettings(database=server.url.text)).close()
    assert capfd.readouterr().err == ""


def test_a_connection_that_leads_to_another_database_is_not_used(server, url):
    """A pooler may map every name to one database."""
    with (
        psycopg.connect(url) as connection,
        pytest.raises(ConfigError, match="refusing to change database fencepost_test"),
    ):
        Databases(server).require_ours(connection, f"{server.run_name}_check")


def test_the_planner_expects_one_row_however_many_an_earlier_trial_wrote(url):
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute("CREATE TABLE lists (id int PRIMARY KEY); CREATE TABLE items (list int REFERENCES lists)")
        connection.execute("INSERT INTO lists VALUES (1); INSERT INTO items VALUES (1)")
        snapshot = read_snapshot(connection, read_schema(connection))
        connection.execute("INSERT INTO lists SELECT generate_series(2, 1000)")
        write_snapshot(connection, snapshot, expect_one_row=True)
        (([plan],),) = connection.execute("EXPLAIN (FORMAT JSON) TABLE lists").fetchall()
        assert plan["Plan"]["Plan Rows"] == 1
        assert read_snapshot(connection, snapshot.schema) == snapshot


def test_a_backend_that_has_sent_its_result_is_not_blocked(url):
    """Otherwise the server's clock would run, and a lease would expire too early."""
    with contextlib.closing(psycopg.connect(url)) as connection:
        backend = psutil.Process(connection.info.backend_pid)
        connection.pgconn.send_query(b"SELECT 1")
        select.select([connection], [], [])
        while backend.status() != psutil.STATUS_SLEEPING:
            pass
        exchange = SimpleNamespace(
            session=connection.info, has_response=lambda: bool(select.select([connection], [], [], 0)[0])
        )
        assert not _is_blocked(exchange)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can start a process as another user")
def test_a_user_without_a_name_is_told_the_remedy(monkeypatch):
    monkeypatch.setattr(cluster, "NOBODY", 54321)
    with Resources() as resources, pytest.raises(ConfigError, match=r"id 54321, .* /etc/passwd.* FENCEPOST_DATABASE"):
        cluster.Cluster(resources)
