"""The role of a run. A temporary server stands for the user's own, with a database ``shop`` and a role ``app``."""

import contextlib
from dataclasses import replace
from pathlib import Path

import psycopg
import pytest

import fencepost
from fencepost.base.errors import ConfigError
from fencepost.program.postgres_admin import plan_for_small_tables
from fencepost.storage.postgres.own_server import OwnPostgresServer
from fencepost.storage.resources import Resources
from tests.cli.helpers import gate

pytestmark = [pytest.mark.slow, pytest.mark.essential]

IS_SUPERUSER = "SELECT rolsuper FROM pg_roles WHERE rolname = current_user"
OF_THE_SERVER = "SELECT datname FROM pg_database UNION ALL SELECT concat(rolname, rolpassword, rolsuper) FROM pg_authid"


def execute(url, *statements):
    with psycopg.connect(url, autocommit=True) as connection:
        cursor = [connection.execute(statement) for statement in statements][-1]
        return cursor.fetchall() if cursor.description else None


@pytest.fixture(scope="module")
def server():
    with Resources() as resources:
        server = OwnPostgresServer(resources)
        execute(server.url.text, "CREATE DATABASE shop", "CREATE ROLE app LOGIN CREATEDB PASSWORD 'the-real-one'")
        yield server


@pytest.fixture
def mine(server):
    """The URL of the server. Afterward, it must have the same databases and roles."""
    before = sorted(execute(server.url.text, OF_THE_SERVER))
    yield server.url.text
    assert sorted(execute(server.url.text, OF_THE_SERVER)) == before


@pytest.mark.parametrize(
    "statement",
    [
        "DROP DATABASE shop",
        "ALTER ROLE app PASSWORD 'dev'",
        "CREATE DATABASE other",
        "CREATE ROLE other",
        "SET ROLE app",
    ],
)
def test_the_server_refuses_all_beyond_the_database_of_a_race(mine, statement):
    with fencepost.postgres(mine) as url, pytest.raises(psycopg.errors.InsufficientPrivilege):
        execute(url, statement)


def test_a_temporary_server_lets_a_migration_do_all_but_reach_the_machine(tmp_path):
    with fencepost.postgres() as url:
        execute(url, "CREATE TABLE t ()", "ALTER TABLE t OWNER TO postgres", "TABLE t")
        execute(url, "CREATE ROLE r", "ALTER TABLE t OWNER TO r", "SET session_replication_role = replica")
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            execute(url, f"COPY t TO '{tmp_path}/dump'")


def test_any_extension_can_be_created_and_the_role_is_then_as_before(mine):
    with fencepost.postgres(mine) as url:
        execute(url, "DROP SCHEMA public CASCADE", "CREATE SCHEMA public")
        with psycopg.connect(url) as migration:
            migration.execute("CREATE EXTENSION vector")
            assert migration.execute(IS_SUPERUSER).fetchall() == [(False,)]
            migration.rollback()
        assert execute(url, "CREATE EXTENSION IF NOT EXISTS earthdistance CASCADE", IS_SUPERUSER) == [(False,)]
        failing = "DO $$ BEGIN CREATE EXTENSION vector SCHEMA missing; EXCEPTION WHEN invalid_schema_name THEN END $$"
        assert execute(url, failing, IS_SUPERUSER) == [(False,)]
        assert execute(url, 'CREATE EXTENSION "vector"', "SELECT '[1]'::vector::text") == [("[1]",)]
        execute(url, "DROP EXTENSION vector")


def test_a_reproducer_can_set_the_statistics(mine):
    with fencepost.postgres(mine) as url:
        execute(url, "CREATE TABLE t ()")
        plan_for_small_tables(url)
        assert execute(url, "SELECT reltuples FROM pg_class WHERE relname = 't'") == [(1,)]


def test_an_actor_may_not_log_in_as_the_superuser(mine, server):
    def actor():
        psycopg.connect(url, user=server.url.user, password=server.url.password).close()

    with fencepost.postgres(mine) as url:
        execute(url, "CREATE TABLE t ()")
        with pytest.raises(fencepost.Inconclusive, match="logs in to PostgreSQL as postgres"):
            fencepost.race(actor, actor)


def test_a_user_who_is_no_superuser_must_be_able_to_create_a_role(mine, server):
    as_app = replace(server.url, user="app", password="the-real-one").text  # noqa: S106 - made up
    with pytest.raises(ConfigError, match="cannot create a role for the run"), fencepost.postgres(as_app):
        pass
    execute(mine, "ALTER ROLE app CREATEROLE")
    with fencepost.postgres(as_app) as url:
        execute(url, "CREATE TABLE t AS SELECT 0 AS n")
        assert fencepost.race(*[lambda: execute(url, "UPDATE t SET n = n + 1")] * 2).complete


@contextlib.contextmanager
def admitting(server, *rules):
    ((file,),) = execute(server.url.text, "SHOW hba_file")
    before = Path(file).read_text()
    with server.connect() as admin:

        def apply(text):
            Path(file).write_text(text)
            ((loaded,),) = admin.execute("SELECT pg_conf_load_time()")
            admin.execute("SELECT pg_reload_conf()")
            while admin.execute("SELECT pg_conf_load_time()").fetchone()[0] == loaded:
                pass

        apply("\n".join(rules))
        try:
            yield
        finally:
            apply(before)


def test_the_role_logs_in_over_tcp_if_the_socket_admits_only_system_users(mine, server):
    ((directory,),) = execute(mine, "SHOW unix_socket_directories")
    on_socket = replace(server.url, host=directory).text
    rules = ["local all postgres trust", "local all all peer"]
    with admitting(server, *rules, "host all all 127.0.0.1/32 password"), fencepost.postgres(on_socket) as url:
        assert execute(url, IS_SUPERUSER) == [(False,)]
    with admitting(server, *rules), pytest.raises(ConfigError, match=r"pg_hba\.conf"), fencepost.postgres(on_socket):
        pass


CHECK_FILE = """
import fencepost, psycopg, subprocess, sys
def open(url): return psycopg.connect(url, autocommit=True)
@fencepost.setup
def migrate(url):
    with open(url) as db:
        {step}
        db.execute("CREATE TABLE entry (amount int)")
def pay(db): db.execute("INSERT INTO entry VALUES (5)")
def balance(db): return db.execute("SELECT sum(amount) FROM entry").fetchone()[0]
"""
DROP = "import psycopg; psycopg.connect(autocommit=True).execute('DROP DATABASE shop')"
IN_A_PROGRAM = f"raise ValueError(subprocess.run([sys.executable, '-Ic', {DROP!r}], capture_output=True).stderr[-60:])"


@pytest.mark.parametrize(
    ("step", "status", "message"),
    [
        ("db.execute('CREATE EXTENSION vector')", 0, "verdict: valid"),
        ("db.execute('DROP DATABASE IF EXISTS shop')", 2, "must be owner of database shop"),
        (IN_A_PROGRAM, 2, "must be owner of database shop"),
        ("psycopg.connect(url, user='postgres')", 2, "logs in to PostgreSQL as postgres"),
    ],
    ids=["extension", "migration", "program", "superuser"],
)
def test_the_gate_runs_a_migration_as_the_role(mine, tmp_path, step, status, message):
    (tmp_path / "mine.py").write_text(CHECK_FILE.format(step=step))
    done = gate(tmp_path, "mine.py", "-k", "answers", "--effort=0.1", "--database", mine)
    assert (done.returncode, message in " ".join(done.stdout.split())) == (status, True), done.stdout
    assert ("is no superuser" in done.stdout) == ("must be owner" in message)
