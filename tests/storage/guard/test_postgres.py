"""A run leaves the user's own PostgreSQL as it was. The tests start a server that stands in for it."""

import re
import signal
import subprocess
import sys
from dataclasses import replace
from urllib.parse import urlsplit

import psycopg
import pytest

from fencepost.storage.postgres.own_server import OwnPostgresServer
from fencepost.storage.resources import Resources
from tests.cli.helpers import COMMAND, environment, fencepost
from tests.storage.guard import support
from tests.storage.guard.support import EXIT_INVALID, EXIT_UNKNOWN, EXIT_VALID, NOTES

pytestmark = [pytest.mark.slow, pytest.mark.essential]

PASSWORD = "s3cr%t"  # noqa: S105 - of a server that the tests start
JOBS = """
import os, psycopg
def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (name text)")
    return con
def put(con, name: str): con.execute("INSERT INTO jobs VALUES (%s)", (name,))
def left(con): return con.execute("SELECT count(*) FROM jobs").fetchone()[0]
"""
TWO_COMMITS = JOBS + """def put(con, name: str): [con.execute("INSERT INTO jobs VALUES ('a')") for _ in "12"]\n"""
DELETES = {
    "psycopg": "psycopg.connect(SHOP, autocommit=True).execute(DELETE)",
    "psycopg, async": "_run(psycopg.AsyncConnection.connect(SHOP, autocommit=True))",
    "psycopg, hostaddr": "psycopg.connect(SHOP, host='x', hostaddr='127.0.0.1').execute(DELETE + '; COMMIT')",
    "psycopg2": "psycopg2.connect(SHOP).cursor().execute(DELETE + '; COMMIT')",
    "asyncpg": "_run(asyncpg.connect(SHOP))",
    "pg8000": "pg8000.native.Connection('dev', '127.0.0.1', 'shop', PORT, PASSWORD).run(DELETE)",
}
WIPE = """
import asyncio, asyncpg, contextlib, pg8000.native, psycopg, psycopg2
SHOP, PORT, PASSWORD, DELETE = {shop.text!r}, {shop.port}, {shop.password!r}, "DELETE FROM orders"
def _run(connecting):
    async def delete(): await (await connecting).execute(DELETE)
    asyncio.run(delete())
def _wipe():
    with contextlib.suppress(Exception):
        {delete}
"""
LINE_OF_THE_AWAIT = 5
LINE_OF_THE_DELETE = 9


@pytest.fixture(scope="module")
def server():
    with Resources() as resources:
        started = OwnPostgresServer(resources)
        with psycopg.connect(started.url.text, autocommit=True) as con:
            con.execute(f"CREATE ROLE dev SUPERUSER LOGIN PASSWORD '{PASSWORD}'")
            con.execute("CREATE DATABASE shop")
        yield started


@pytest.fixture
def shop(server):
    """The URL of the user's database. Afterwards, its order and its session must be there, and nothing else."""
    url = replace(server.url, user="dev", password=PASSWORD, database="shop")
    with psycopg.connect(url.text, autocommit=True) as con:
        con.execute("DROP TABLE IF EXISTS orders, jobs; CREATE TABLE orders AS SELECT 1 AS id")
        yield url
        assert con.execute("TABLE orders").fetchall() == [(1,)]
        assert con.execute("SELECT tablename FROM pg_tables WHERE schemaname = 'public'").fetchall() == [("orders",)]
        databases = con.execute("SELECT datname FROM pg_database WHERE NOT datistemplate ORDER BY 1").fetchall()
        assert databases == [("postgres",), ("shop",)]


def check(directory, text, *options):
    """Run the gate, and verify that neither its output nor its reports contain the password."""
    run = support.check(directory, text, *options)
    reports = "".join(file.read_text() for file in directory.glob("fencepost-results/*.*"))
    assert "s3cr" not in run.stdout + run.stderr + reports
    return run


@pytest.mark.parametrize("driver", DELETES)
def test_another_server_is_refused_during_the_import(driver, shop, tmp_path):
    run = check(tmp_path, WIPE.format(shop=shop, delete=DELETES[driver]) + "_wipe()\n" + JOBS, "-k", "answers")
    assert run.returncode == EXIT_UNKNOWN
    line = LINE_OF_THE_AWAIT if DELETES[driver].startswith("_run(") else LINE_OF_THE_DELETE
    assert f"mine.py:{line}: refused a connection to " in run.stdout
    assert f"--allow-host 127.0.0.1:{shop.port}" in run.stdout


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "asyncpg", "pg8000"])
def test_another_database_of_the_given_server_is_refused_in_a_call(driver, shop, tmp_path):
    text = WIPE.format(shop=shop, delete=DELETES[driver]) + JOBS + "def wipe(con): _wipe()\n"
    run = check(tmp_path, text, "-k", "answers", "--database", shop.text)
    assert run.returncode == EXIT_UNKNOWN
    assert f"refused a connection to database shop of PostgreSQL at 127.0.0.1:{shop.port}" in run.stdout


def test_the_address_of_the_proxy_does_not_lead_to_another_database(shop, tmp_path):
    text = f"""{JOBS}
def wipe(con): psycopg.connect(con.info.dsn, dbname="shop", autocommit=True).execute("DELETE FROM orders")
"""
    run = check(tmp_path, text, "-k", "answers", "--database", shop.text)
    assert run.returncode == EXIT_UNKNOWN
    assert f"refused a connection to database shop of PostgreSQL at 127.0.0.1:{shop.port}" in run.stdout


def test_collecting_tests_leaves_the_database_alone(shop, tmp_path):
    (tmp_path / "mine.py").write_text(WIPE.format(shop=shop, delete=DELETES["psycopg"]) + "_wipe()\n" + JOBS)
    (tmp_path / "test_mine.py").write_text("import fencepost\ntest_mine = fencepost.checks('mine.py')\n")
    command = [sys.executable, "-m", "pytest", "--collect-only"]
    run = subprocess.run(command, cwd=tmp_path, env=environment(), capture_output=True, text=True, check=False)  # noqa: S603
    assert run.returncode == EXIT_UNKNOWN
    assert "refused a connection" in run.stdout


@pytest.mark.parametrize("arguments", [["explore"], ["bench", "--seconds", "0.1"]], ids=["explore", "bench"])
def test_commands_without_a_runner_are_guarded(arguments, shop, tmp_path):
    text = WIPE.format(shop=shop, delete=DELETES["psycopg"]) + "_wipe()\nSTORAGE = 'files'\n" + NOTES
    (tmp_path / "mine.py").write_text(text)
    command = [*COMMAND, *arguments, "mine.py"]
    run = subprocess.run(command, cwd=tmp_path, env=environment(), capture_output=True, text=True, check=False)  # noqa: S603
    assert run.returncode == EXIT_UNKNOWN
    assert "refused a connection" in run.stdout


def test_bench_works_in_a_new_database_on_the_server_in_pyproject(shop, tmp_path):
    (tmp_path / "pyproject.toml").write_text(f"[tool.fencepost]\ndatabase = {shop.text!r}")
    (tmp_path / "mine.py").write_text(f"{JOBS}assert os.environ['PGPORT'] == '{shop.port}'\n")
    run = fencepost(tmp_path, "bench", "mine.py", "--seconds", 0.1)
    assert (run.returncode, run.stderr) == (EXIT_VALID, "")
    assert "put (n=" in run.stdout


def test_a_server_can_be_allowed_on_purpose(shop, tmp_path):
    text = f"import psycopg\nSTORAGE = 'files'\npsycopg.connect({shop.text!r}).execute('TABLE orders')\n{NOTES}"
    run = check(tmp_path, text, "-k", "answers", "--allow-host", f"localhost:{shop.port}")
    assert run.returncode == EXIT_VALID
    assert f"--allow-host permits PostgreSQL at 127.0.0.1:{shop.port}, but its data is neither reset nor" in run.stdout


@pytest.mark.parametrize(
    ("text", "status"), [(JOBS, EXIT_VALID), (TWO_COMMITS, EXIT_INVALID)], ids=["valid", "invalid"]
)
def test_settings_that_are_read_during_the_import_lead_to_the_storage(text, status, shop, tmp_path, monkeypatch):
    monkeypatch.setenv("DATABASE_URL", shop.text)
    settings = """
URL = os.environ["DATABASE_URL"]
with psycopg.connect(URL) as migration:
    migration.execute("DROP TABLE IF EXISTS orders; CREATE TABLE jobs (name text)")
def open(_url): return psycopg.connect(URL, autocommit=True)
"""
    run = check(tmp_path, text + settings, "-k", "kill and put")
    assert run.returncode == status
    assert "kill point" in run.stdout


def test_a_connection_that_the_import_leaves_open_is_explained(tmp_path):
    run = check(tmp_path, JOBS + "KEPT = psycopg.connect()\n")
    assert run.returncode == EXIT_UNKNOWN
    assert "importing the check file leaves a PostgreSQL connection open" in run.stdout


def test_a_file_without_a_server_does_not_get_the_users_variables(shop, tmp_path, monkeypatch):
    """No guard runs in the subprocess: only the environment keeps it away."""
    for name, value in {"DATABASE_URL": shop.text, "PGHOST": shop.host, "PGPORT": str(shop.port)}.items():
        monkeypatch.setenv(name, value)
    (tmp_path / "settings.py").write_text(
        "import os, psycopg\ndef connect(): psycopg.connect(os.environ['DATABASE_URL'])"
    )
    text = """
import settings, subprocess
subprocess.run("echo $DATABASE_URL $PGHOST > seen", shell=True)
settings.connect()
"""
    run = check(tmp_path, text + NOTES)
    assert (tmp_path / "seen").read_text().count(".fencepost.invalid") == 2
    assert run.returncode == EXIT_UNKNOWN
    assert f"settings.py:2: refused a connection to database shop of PostgreSQL at 127.0.0.1:{shop.port}" in run.stdout
    assert "STORAGE = 'postgresql'" in run.stdout


def test_the_database_in_the_url_is_not_used(shop, tmp_path):
    url = f"postgresql+psycopg://dev:{PASSWORD}@127.0.0.1:{shop.port}/shop?application_name=ci"
    run = check(tmp_path, TWO_COMMITS, "-k", "(kill or server) and put", "--database", url, "--issue")
    assert run.returncode == EXIT_INVALID
    assert "--database 'postgresql+psycopg://dev:***@127.0.0.1" in run.stdout


def test_a_wrong_password_is_reported(shop, tmp_path):
    run = check(tmp_path, JOBS, "--database", replace(shop, password=f"{PASSWORD}!").text)
    assert run.returncode == EXIT_UNKNOWN
    assert "password authentication failed" in run.stdout


def test_an_error_that_quotes_the_url_shows_no_password(shop, tmp_path):
    run = check(
        tmp_path, JOBS + "def open(url): raise ValueError(url, os.environ['PGPASSWORD'])", "--database", shop.text
    )
    assert run.returncode == EXIT_UNKNOWN
    assert re.search(rf"postgresql://(fencepost_\w+):\*\*\*@127.0.0.1:{shop.port}/\1_\w+', '\*\*\*'", run.stdout)


def test_sigterm_leaves_no_database_behind(shop, tmp_path):
    (tmp_path / "mine.py").write_text(JOBS)
    command = [*COMMAND, "gate", "mine.py", "--database", shop.text]
    ours = "SELECT count(*) > 3 FROM pg_database WHERE datname LIKE 'fencepost%'"
    with subprocess.Popen(command, cwd=tmp_path, env=environment()) as running, psycopg.connect(shop.text) as con:  # noqa: S603
        while con.execute(ours).fetchone() == (False,):
            assert running.poll() is None
        running.send_signal(signal.SIGTERM)
    assert running.returncode == EXIT_UNKNOWN


def test_libpq_variables_do_not_lead_a_kill_to_another_server(shop, tmp_path, monkeypatch):
    variables = {
        "PGHOSTADDR": shop.host,
        "PGPORT": shop.port,
        "PGUSER": "dev",
        "PGSSLMODE": "require",
        "PGSERVICE": "x",
    }
    for name, value in variables.items():
        monkeypatch.setenv(name, str(value))
    run = check(tmp_path, JOBS, "-k", "server and put")
    assert run.returncode == EXIT_VALID
    assert "connection faults" in run.stdout


def test_our_own_server_has_a_plain_url_and_needs_its_password(server):
    parts = urlsplit(server.url.text)
    assert parts.hostname == "127.0.0.1"
    assert parts.query == ""
    assert "%" not in server.url.text
    with pytest.raises(psycopg.OperationalError, match="password"):
        psycopg.connect(host=parts.hostname, port=parts.port, user=parts.username, password="a guess")  # noqa: S106


def test_our_own_server_listens_only_on_loopback(server):
    with server.connect() as con:
        assert con.execute("SHOW listen_addresses").fetchone() == ("127.0.0.1",)


def test_a_locale_that_is_not_installed_does_not_matter(tmp_path, monkeypatch):
    monkeypatch.setenv("LC_ALL", "xx_XX.UTF-8")
    assert check(tmp_path, JOBS, "-k", "answers").returncode == EXIT_VALID


UNSEEN = {
    "apsw": """
import apsw
def open(path):
    con = apsw.Connection(path)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (name text)")
    return con
def put(con): [con.execute("INSERT INTO jobs VALUES ('a')") for _ in "12"]
def left(con): return con.execute("SELECT count(*) FROM jobs").fetchone()[0]
""",
    "pg8000": """
import pg8000.native, socket, urllib.parse
def open(url):
    parts = urllib.parse.urlsplit(url)
    own_socket = socket.create_connection((parts.hostname, parts.port))  # this bypasses the proxy
    con = pg8000.native.Connection(parts.username, database=parts.path[1:], password=parts.password, sock=own_socket)
    con.run("CREATE TABLE IF NOT EXISTS jobs (name text)")
    return con
def put(con): [con.run("INSERT INTO jobs VALUES ('a')") for _ in "12"]
def left(con): return con.run("SELECT count(*) FROM jobs")[0][0]
""",
}


@pytest.mark.parametrize("driver", UNSEEN)
def test_a_driver_whose_statements_are_not_seen_gives_unknown(driver, tmp_path):
    text = UNSEEN[driver]
    run = check(tmp_path, text, "-k", "answers or kill and put")
    assert run.returncode == EXIT_UNKNOWN
    assert f"cannot intercept the statements of {driver}" in run.stdout
    assert " passed " not in run.stdout


def test_asyncpg_is_seen_if_another_module_imports_it(tmp_path):
    (tmp_path / "library.py").write_text("from asyncpg import connect")
    text = """
import library
STORAGE = "postgresql"
async def open(url):
    con = await library.connect(url)
    await con.execute("CREATE TABLE IF NOT EXISTS jobs (name text)")
    return con
async def put(con): [await con.execute("INSERT INTO jobs VALUES ('a')") for _ in "12"]
async def left(con): return await con.fetchval("SELECT count(*) FROM jobs")
"""
    assert check(tmp_path, text, "-k", "kill and put").returncode == EXIT_INVALID


def test_a_url_that_the_import_loads_is_hidden_from_later_subprocesses(shop, tmp_path):
    text = f"import os, subprocess\nos.environ['DATABASE_URL'] = {shop.text!r}\n{NOTES}"
    text += "def url(file): return subprocess.getoutput('echo $DATABASE_URL')\n"
    assert "'postgresql://dev@database-url.fencepost.invalid" in check(tmp_path, text, "-k", "answers").stdout


def test_the_processes_of_versions_leave_no_database_behind(shop, tmp_path):
    run = check(tmp_path, JOBS + "VERSIONS = ['', '']\n", "-k", "versions", "--effort=0.05", "--database", shop.text)
    assert run.returncode == EXIT_VALID, run.stdout
    assert "call sequences" in run.stdout
