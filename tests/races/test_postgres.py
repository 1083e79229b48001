"""``fencepost.postgres()`` and the fixture ``fencepost_postgres``."""

import importlib.util
import os
import re
import signal
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from urllib.parse import urlsplit

import psutil
import psycopg
import pytest

import fencepost
from fencepost.base.errors import ConfigError
from fencepost.base.host.process_trees import is_alive
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.guard.rules import guard
from fencepost.storage.postgres.server import SERVER_VARIABLE, _shared_cluster
from tests.waiting import eventually

INVALID_URL = "postgresql://ann:hunter2@localhost:port"
# The server is started by a thread that ends before the database is used.
PRINT_THE_SERVER = """
import sys, threading, fencepost, psycopg2
context = fencepost.postgres()
urls = []
thread = threading.Thread(target=lambda: urls.append(context.__enter__()))
thread.start()
thread.join()
cursor = psycopg2.connect(urls[0]).cursor()
cursor.execute("SELECT pg_backend_pid(), current_setting('data_directory')")
assert "psycopg" not in sys.modules
print(*cursor.fetchone(), flush=True)
sys.stdin.read()
context.__exit__(None, None, None)
"""
USE_AFTER_A_FORK = """
import os, sys, fencepost, psycopg2
with fencepost.postgres() as url:
    if os.fork() == 0:
        sys.exit()
    os.wait()
    psycopg2.connect(url).cursor().execute("CREATE TABLE item ()")
"""
TESTS_WITH_THE_FIXTURE = """
import sys, psycopg2, pytest

assert "fencepost" not in sys.modules

@pytest.mark.parametrize("number", range(3))
def test_the_database_is_empty(fencepost_postgres, number):
    connection = psycopg2.connect(fencepost_postgres)
    connection.cursor().execute("CREATE TABLE item (); COMMIT")
"""


@pytest.fixture(autouse=True)
def _no_named_server(monkeypatch):
    monkeypatch.delenv(SERVER_VARIABLE, raising=False)


def query(url, sql):
    with psycopg.connect(url, autocommit=True) as connection:
        cursor = connection.execute(sql)
        return cursor.fetchall() if cursor.description else None


def databases():
    return query(_shared_cluster().url.text, "SELECT datname FROM pg_database ORDER BY 1")


def test_the_process_is_left_as_it_is(monkeypatch):
    monkeypatch.setenv("PGDATABASE", "mine")
    environment = dict(os.environ)
    with fencepost.postgres():
        assert os.environ == environment
        assert not guard.is_installed


def test_the_database_is_dropped_despite_an_open_connection():
    before = databases()
    with fencepost.postgres() as url:
        connection = psycopg.connect(url)
        connection.execute("CREATE TABLE item ()")
    assert databases() == before
    connection.close()


@pytest.mark.parametrize("by_variable", [False, True])
def test_on_a_named_server_only_a_new_database_is_used(by_variable, monkeypatch):
    with fencepost.postgres() as existing:
        query(existing, "CREATE TABLE precious AS SELECT 1")
        named = replace(_shared_cluster().url, database=ServerURL.parse(existing).database).text
        before = databases()
        monkeypatch.setattr(
            "fencepost.storage.postgres.server._shared_cluster", lambda: pytest.fail("it is not needed")
        )
        if by_variable:
            monkeypatch.setenv(SERVER_VARIABLE, named)
        with fencepost.postgres(None if by_variable else named.replace("postgresql", "postgresql+psycopg2")) as url:
            assert query(url, "SELECT to_regclass('precious')") == [(None,)]
        assert databases() == before
        assert query(existing, "TABLE precious") == [(1,)]


def test_a_failed_login_is_reported_without_the_password():
    server = replace(_shared_cluster().url, password="not-the-password").text  # noqa: S106 - made up
    with pytest.raises(ConfigError, match=r"cannot connect .* authentication") as error, fencepost.postgres(server):
        pass
    assert "not-the-password" not in str(error.getrepr(style="short"))


@pytest.mark.essential
def test_a_failing_test_does_not_show_the_password():
    def fail(_url):
        raise AssertionError

    with fencepost.postgres(_shared_cluster().url.text) as url, pytest.raises(AssertionError) as error:
        fail(url)
    report = str(error.getrepr(funcargs=True))
    assert re.search(r"postgresql://fencepost_\w+:\*\*\*@", report)
    assert urlsplit(url).password not in report
    assert _shared_cluster().url.password not in report


def test_the_url_of_a_temporary_server_is_a_plain_string():
    with fencepost.postgres() as url:
        assert type(url) is str


def test_an_invalid_url_is_reported_without_the_password(monkeypatch):
    monkeypatch.setenv(SERVER_VARIABLE, INVALID_URL)
    with pytest.raises(ConfigError, match="invalid host or port") as error, fencepost.postgres():
        pass
    assert INVALID_URL not in str(error.getrepr(funcargs=True))


def test_pg8000_does_not_log_in_without_the_tls_that_the_environment_demands(monkeypatch):
    server = _shared_cluster().url.text
    find_spec = importlib.util.find_spec
    monkeypatch.setattr("importlib.util.find_spec", lambda name: None if "psycopg" in name else find_spec(name))
    monkeypatch.setenv("PGSSLMODE", "require")
    with pytest.raises(ConfigError, match="refuses SSL"), fencepost.postgres(server):
        pass


def test_a_service_is_not_taken_for_the_default_server(monkeypatch, tmp_path):
    monkeypatch.setenv("PGHOST", str(tmp_path))
    with pytest.raises(ConfigError, match="name the host"), fencepost.postgres("postgresql://?service=staging"):
        pass


@pytest.mark.slow
def test_a_fork_that_exits_leaves_the_database_and_the_server_alone():
    process = subprocess.run([sys.executable, "-c", USE_AFTER_A_FORK], capture_output=True, text=True, check=False)  # noqa: S603
    assert process.returncode == 0, process.stderr


def test_mysql_is_refused(tmp_path):
    with pytest.raises(ConfigError, match="MySQL is not supported"), fencepost.postgres(f"mysql:///?host={tmp_path}"):
        pass


@pytest.mark.slow
@pytest.mark.parametrize("is_killed", [False, True])
def test_the_server_ends_with_the_process(is_killed):
    command = [sys.executable, "-c", PRINT_THE_SERVER]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:  # noqa: S603
        pid, directory = process.stdout.readline().split()
        server = psutil.Process(int(pid)).parent()
        if is_killed:
            process.kill()
    eventually(lambda: not is_alive(server))
    assert process.returncode == (-signal.SIGKILL if is_killed else 0)
    assert is_killed or not Path(directory).exists()  # otherwise the next start deletes it


def test_the_fixture_works_under_xdist(tmp_path):
    (tmp_path / "test_mine.py").write_text(TESTS_WITH_THE_FIXTURE)
    command = [sys.executable, "-m", "pytest", "-p", "_fencepost_pytest", "-p", "xdist.plugin", "-n2"]
    environment = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    process = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)  # noqa: S603
    assert "3 passed" in process.stdout, process.stdout + process.stderr
