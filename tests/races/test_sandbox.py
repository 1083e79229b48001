"""Everything that is called real here is made by the test: a directory beside the temporary one, or a mock server."""

import _sqlite3
import asyncio
import contextlib
import csv
import ctypes
import fcntl
import logging
import logging.handlers
import multiprocessing
import os
import queue
import socket
import sqlite3
import subprocess
import sys
import tempfile
import threading
from concurrent import interpreters
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from sqlite3 import connect

import apsw
import psycopg
import psycopg2
import pytest

import fencepost
from fencepost.base import pytest_private
from fencepost.base.errors import ConfigError
from fencepost.races.current import current_database
from fencepost.races.ownership import Surroundings
from fencepost.sandbox.listeners import Listeners
from fencepost.sandbox.policy import Policy

# ruff: noqa: PLW0108 - a lambda gives the refusal a line to name
# ruff: noqa: S603, S607 - the commands are constants

pytestmark = [pytest.mark.slow, pytest.mark.essential, pytest.mark.usefixtures("default_sandbox")]

ACCOUNT = "CREATE TABLE account (balance); INSERT INTO account VALUES (100)"
PAY = "UPDATE account SET balance = balance + 5"


def run_sql(path, sql, *parameters):
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as db:
        return db.execute(sql, parameters).fetchall()


def create(path):
    with contextlib.closing(sqlite3.connect(path)) as db:
        db.executescript(ACCOUNT)
    return path


def files_in(directory):
    return {each.name: each.read_bytes() for each in directory.iterdir()}


@pytest.fixture
def temporary(tmp_path, monkeypatch):
    directory = tmp_path / "tmp"
    directory.mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(directory))
    monkeypatch.setattr(pytest_private, "base_temporary_directory", lambda _config: str(directory))
    return directory


@pytest.fixture
def real(temporary):
    directory = temporary.with_name("real")
    directory.mkdir()
    create(directory / "app.db")
    (directory / "data").write_text("precious")
    return directory


@pytest.fixture
def untouched(real):
    before = files_in(real)
    yield
    assert files_in(real) == before


@pytest.fixture
def race(temporary):
    """Race a correct payment that also calls a function."""
    with fencepost.sqlite(create(temporary / "test.db")) as path:

        def run(function=lambda: None, **options):
            def pay():
                run_sql(path, PAY)
                function()

            return fencepost.race(pay, pay, **options)

        yield run
        assert run_sql(path, "SELECT * FROM account") == [(100,)]


@pytest.fixture
def server():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(0)
        yield listener


@pytest.fixture
def foreign(server, monkeypatch):
    """The address of a server that no process of the test seems to hold."""
    monkeypatch.setattr(Listeners, "_listening_now", lambda *_: iter(()))
    return server.getsockname()


def refused(text):
    return pytest.raises(fencepost.Inconclusive, match=rf"test_sandbox\.py:\d+: .* stops code that .*{text}")


def through_link(real):
    link = os.path.join(tempfile.mkdtemp(), "link")
    os.symlink(real, link)
    os.remove(f"{link}/data")


def through_descriptor(real):
    descriptor = os.open(real, os.O_RDONLY)
    try:
        os.open("data", os.O_WRONLY | os.O_TRUNC, dir_fd=descriptor)
    finally:
        os.close(descriptor)


def through_early_name(real, sql=PAY):
    with contextlib.closing(connect(real / "app.db", isolation_level=None)) as db:
        db.execute(sql)


def attach_by_early_name(real):
    with contextlib.closing(connect(":memory:")) as db:
        db.execute(f"ATTACH '{real}/new.db' AS other")


HARMS = {
    "write": lambda real: (real / "data").write_text(""),
    "delete": lambda real: (real / "data").unlink(),
    "link": through_link,
    "dir_fd": through_descriptor,
    "sqlite": lambda real: run_sql(real / "app.db", PAY),
    "early name": through_early_name,
    "attach": lambda real: run_sql(":memory:", "ATTACH ? AS other", f"{real}/new.db"),
    "attach by early name": attach_by_early_name,
    "vacuum": lambda real: run_sql(":memory:", f"VACUUM INTO '{real}/new.db'"),
    "vacuum by early name": lambda real: through_early_name(real, f"VACUUM INTO '{real}/new.db'"),
}


@pytest.mark.parametrize("harm", HARMS.values(), ids=HARMS)
@pytest.mark.usefixtures("untouched")
def test_a_real_file_is_refused(race, real, harm, monkeypatch):
    monkeypatch.chdir(tempfile.gettempdir())
    with refused(rf"{real}.*allow_paths=\['{real}"):
        race(partial(harm, real))


@pytest.mark.usefixtures("untouched")
def test_a_swallowed_refusal_ends_the_race_at_once(race, real):
    attempts = []

    def retry():
        while len(attempts) < 100:
            attempts.append(None)
            with contextlib.suppress(Exception):
                (real / "data").unlink()

    with refused("data"):
        race(retry)
    assert len(attempts) <= 3


@pytest.mark.parametrize("name", ["check", "reset"])
@pytest.mark.usefixtures("untouched")
def test_a_callback_is_refused(race, real, name):
    with refused("data"):
        race(**{name: lambda: (real / "data").unlink()})


@pytest.mark.usefixtures("untouched", "race")
def test_a_retry_is_refused(real):
    with refused("data"):
        fencepost.race(lambda: None, retry=lambda: (real / "data").unlink(), check=lambda: True)


@pytest.mark.parametrize("helper", ["thread", "pool", "queue", "task"])
@pytest.mark.usefixtures("untouched", "race")
def test_a_helper_of_an_actor_is_refused(real, helper):
    def harm():
        with contextlib.suppress(BaseException):
            (real / "data").unlink()

    def in_thread():
        thread = threading.Thread(target=harm)
        thread.start()
        thread.join()

    def serve():
        while job := jobs.get():
            job()
            jobs.task_done()

    async def in_task():
        await asyncio.create_task(asyncio.to_thread(harm))

    jobs = queue.Queue()
    with ThreadPoolExecutor(2) as pool:
        pool.submit(serve)
        pool.submit(int).result()  # both threads exist before the race
        actor = {
            "thread": in_thread,
            "pool": lambda: pool.submit(harm).result(),
            "queue": lambda: (jobs.put(harm), jobs.join()),
            "task": in_task,
        }[helper]
        try:
            with refused("data"):
                fencepost.race(actor, actor)
        finally:
            jobs.put(None)


def test_an_unrelated_thread_is_left_alone(race, real):
    begun, done = threading.Event(), threading.Event()
    thread = threading.Thread(target=lambda: (begun.wait(), (real / "data").unlink(), done.set()))
    thread.start()
    assert race(lambda: (begun.set(), done.wait(5))).complete
    thread.join()
    assert not (real / "data").exists()


@pytest.mark.parametrize("sql", [PAY, "DROP TABLE account", "PRAGMA user_version = 1"])
def test_an_open_sqlite_connection_may_only_read(race, real, sql):
    with contextlib.closing(connect(real / "app.db", isolation_level=None, check_same_thread=False)) as db:
        before = files_in(real)
        assert race(lambda: db.execute("SELECT * FROM account").fetchall()).complete
        with refused("app.db"):
            race(lambda: db.execute(sql))
        assert files_in(real) == before
        db.execute(sql)


def test_ordinary_code_needs_no_exception(race, real):
    handler = logging.handlers.RotatingFileHandler(real / "events.txt", maxBytes=1, backupCount=1, delay=True)

    def ordinary():
        handler.emit(logging.makeLogRecord({"msg": "paid"}))
        for name in ("logs/errors", "app.log", "__pycache__/app.pyc", ".coverage.host.1"):
            (real / name).parent.mkdir(exist_ok=True)
            (real / name).write_text("paid")
        tempfile.TemporaryFile().close()
        assert run_sql(real / "app.db", "SELECT * FROM account") == [(100,)]
        through_early_name(real, "SELECT * FROM account")

    with contextlib.closing(handler):
        race(ordinary)
    assert {path.name for path in real.iterdir()} == {"app.db", "data", "__pycache__", ".coverage.host.1"}


@pytest.mark.parametrize("name", ["orders.log", "logs/state.json"])
def test_a_log_is_discarded_and_refused_if_it_is_read_again(race, real, name):
    log = real / name
    log.parent.mkdir(exist_ok=True)
    log.write_text("not yet shipped")
    assert race(lambda: log.write_text("")).complete
    with refused(f"keeps data in the file {log}"):
        race(lambda: log.write_text(log.read_text() + "!"))
    assert log.read_text() == "not yet shipped"


@pytest.mark.parametrize("delay", [False, True])
def test_a_handler_logs_again_after_the_race(race, real, delay):
    def log(text):
        handler.handle(logging.makeLogRecord({"msg": text}))

    file = real / "events.txt"
    with contextlib.closing(logging.handlers.RotatingFileHandler(file, "a", 20, 1, delay=delay)) as handler:
        assert race(lambda: log("long enough to rotate the file")).complete
        log("after")
    assert {path.name: path.read_text() for path in real.glob("events*")} == {"events.txt": "after\n"}


THROUGH_AN_OPEN_FILE = {
    "buffered": lambda file: partial(file.write, "ann,5"),
    "csv": lambda file: partial(csv.writer(file).writerow, ["ann", 5]),
    "descriptor": lambda file: partial(os.write, file.fileno(), b"ann,5"),
    "truncate": lambda file: partial(file.truncate, 0),
    "close": lambda file: lambda: file.closed or (file.write("ann,5"), file.close()),
}


@pytest.mark.parametrize("mode", ["a", "r+"])
@pytest.mark.parametrize("write", THROUGH_AN_OPEN_FILE.values(), ids=THROUGH_AN_OPEN_FILE)
def test_a_write_through_an_open_file_does_not_reach_it(race, real, mode, write):
    with (real / "data").open(mode) as file:
        file.seek(0, os.SEEK_END)
        file.write(", before")
        with pytest.raises(fencepost.Inconclusive, match=rf"already open; .*allow_paths=\['{real}/data'\]"):
            race(write(file))
    assert (real / "data").read_text() == "precious, before"


def test_an_open_file_that_is_also_read_is_no_log(race, real):
    with (real / "orders.log").open("w+") as file, pytest.raises(fencepost.Inconclusive, match="already open"):
        race(lambda: file.write("ann,5"))


def test_an_open_file_works_as_before_after_a_race(race, real):
    with (real / "data").open("r+") as file, (real / "app.log").open("a") as log:
        assert race(lambda: (os.pread(file.fileno(), 8, 0), print("paid", file=log))).complete
        assert (file.read(), os.get_inheritable(file.fileno())) == ("precious", False)
        file.write(", after")
        log.write("after")
        assert race(lambda: file.write("!"), allow_paths=[real / "data"]).complete
    assert (real / "data").read_text().startswith("precious, after!")
    assert (real / "app.log").read_text() == "after"


def test_a_race_keeps_the_lock_on_an_open_file(race, real):
    with (real / "data").open("a") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
        race()
        take = "import fcntl, sys; fcntl.lockf(open(sys.argv[1], 'a'), fcntl.LOCK_EX | fcntl.LOCK_NB)"
        assert (
            b"BlockingIOError"
            in subprocess.run([sys.executable, "-c", take, file.name], capture_output=True, check=False).stderr
        )


@pytest.mark.usefixtures("untouched")
def test_an_open_connection_of_another_thread_may_only_read(race, real):
    with ThreadPoolExecutor(1) as pool:  # as in aiosqlite
        db = pool.submit(_sqlite3.connect, real / "app.db", isolation_level=None).result()
        assert race(lambda: pool.submit(lambda: db.execute("SELECT * FROM account").fetchall()).result()).complete
        with refused("app.db"):
            race(lambda: pool.submit(lambda: db.cursor().execute(PAY)).result())
        pool.submit(db.close).result()


@pytest.mark.usefixtures("untouched")
def test_an_attached_database_and_one_of_apsw_may_only_be_read(race, real):
    with contextlib.closing(connect(":memory:", isolation_level=None, check_same_thread=False)) as db:
        db.execute("ATTACH ? AS app", [str(real / "app.db")])
        with refused("app.db"):
            race(lambda: db.execute(PAY))
    with contextlib.closing(apsw.Connection(str(real / "app.db"))) as db, refused("app.db"):
        race(lambda: db.execute(PAY))


@pytest.mark.usefixtures("untouched")
def test_a_call_through_ctypes_is_refused_unless_it_is_named(race, real):
    libc = ctypes.CDLL(None)
    with refused(r"uses ctypes.*allow_programs=\['ctypes'"):
        race(lambda: libc.truncate(bytes(real / "data"), 0))
    assert race(lambda: libc.getpid(), allow_programs=["ctypes"]).complete


def test_a_server_of_the_test_is_reached(race, server):
    with socket.create_connection(server.getsockname()) as kept:
        assert race(lambda: (socket.create_connection(server.getsockname()).close(), kept.sendall(b"x"))).complete


def test_another_server_is_refused_unless_it_is_named(race, server, foreign):
    name = f"127.0.0.1:{foreign[1]}"
    with refused(rf"allow_hosts=\['{name}'\]"):
        race(lambda: socket.create_connection(foreign).close())
    with pytest.raises(BlockingIOError):
        server.accept()
    assert race(lambda: socket.create_connection(foreign).close(), allow_hosts=[name]).complete


def test_an_open_connection_to_another_server_is_refused(race, server, foreign):
    with socket.create_connection(foreign) as kept, refused("open connection"):
        race(lambda: kept.sendall(b"charge"))
    with server.accept()[0] as accepted:
        assert accepted.recv(1) == b""


@pytest.mark.usefixtures("foreign")
def test_a_socket_in_the_temporary_directory_may_be_of_another_server(race, temporary, monkeypatch):
    monkeypatch.chdir(temporary)  # the full path may be too long
    with socket.socket(socket.AF_UNIX) as listener, socket.socket(socket.AF_UNIX) as client:
        listener.bind("mysql.sock")
        listener.listen()
        with refused("mysql.sock"):
            race(lambda: client.connect("mysql.sock"))


def test_a_test_may_forbid_sockets(race, monkeypatch):
    monkeypatch.setattr(socket, "socket", lambda *_: pytest.fail("no network"))
    assert race().complete


def test_a_program_is_refused_unless_it_is_named(race):
    with refused(r"allow_programs=\['true'\]"):
        race(lambda: subprocess.call(["true"]))
    with pytest.raises(fencepost.Inconclusive, match="starts the program"):
        fencepost.race(partial(os.system, "true"), dict)
    assert race(lambda: subprocess.call(["true"]), allow_programs=["true"]).complete


@pytest.mark.parametrize("method", ["fork", "spawn"])
def test_a_child_process_is_refused(race, method):
    with refused("starts the program"):
        race(lambda: multiprocessing.get_context(method).Process(target=int).start())


def test_a_subinterpreter_is_refused(race):
    with refused("starts the program"):
        race(interpreters.create)


def test_a_path_can_be_named(race, real, monkeypatch):
    assert race(lambda: os.utime(real / "data"), allow_paths=[real]).complete
    monkeypatch.setenv("FENCEPOST_ALLOW_PATHS", str(real))
    assert race(lambda: os.utime(real / "data")).complete


def test_sqlite_takes_only_a_file_of_the_test(real, monkeypatch):
    with pytest.raises(ConfigError, match=r"refusing to race on .*app\.db"), fencepost.sqlite(real / "app.db"):
        pass
    with fencepost.sqlite(real / "new.db") as path:
        create(path)
        assert fencepost.race(*[partial(run_sql, path, PAY)] * 2).complete
    monkeypatch.setenv("FENCEPOST_ALLOW_PATHS", str(real / "app.db"))
    with fencepost.sqlite(real / "app.db") as path:
        assert fencepost.race(*[partial(run_sql, path, PAY)] * 2).complete


IN_A_PROJECT = """
import os, pathlib, sqlite3, tempfile
import fencepost, pytest

PROJECT = pathlib.Path(__file__).parent

def test_race(tmp_path, monkeypatch):
    def race(directory):
        def actor():
            sqlite3.connect("test.db").execute("SELECT * FROM t").fetchall()
            os.utime(directory)
        fencepost.race(actor, actor)

    monkeypatch.chdir(tmp_path)
    with fencepost.sqlite("test.db"):
        sqlite3.connect("test.db").execute("CREATE TABLE t (x)")
        for own in (".", tempfile.mkdtemp(), PROJECT / "uploads"):
            race(own)
        for real in (PROJECT, pathlib.Path.home()):
            with pytest.raises(fencepost.Inconclusive, match="allow_paths"):
                race(real)
"""


def test_a_project_and_a_home_in_the_temporary_directory_are_real(tmp_path):
    project, home = tmp_path / "tmp/project", tmp_path / "tmp/home"
    (project / "uploads").mkdir(parents=True)
    home.mkdir()
    (project / "pyproject.toml").write_text('[tool.fencepost]\nallow-path = ["uploads"]')
    (project / "test_it.py").write_text(IN_A_PROJECT)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", f"--basetemp={tmp_path}/base"],
        cwd=project,
        env={"HOME": str(home), "TMPDIR": str(project.parent)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout


PRINTING = """
import logging, sqlite3, fencepost

def test_race(tmp_path):
    def actor():
        sqlite3.connect(path).execute("SELECT * FROM t").fetchall()
        logging.warning("an actor speaks")

    with fencepost.sqlite(path := tmp_path / "test.db"):
        sqlite3.connect(path).execute("CREATE TABLE t (x)")
        fencepost.race(actor, actor)
"""


def test_the_output_of_pytest_may_go_to_a_real_file(tmp_path):
    (tmp_path / "pyproject.toml").touch()
    (tmp_path / "test_it.py").write_text(PRINTING)
    with (tmp_path / "output").open("w") as output:
        done = subprocess.run(
            [sys.executable, "-m", "pytest", "-o", "log_cli=1"], cwd=tmp_path, stdout=output, check=False
        )
    assert (done.returncode, "an actor speaks" in (tmp_path / "output").read_text()) == (0, True)


@pytest.mark.parametrize("driver", [psycopg, psycopg2], ids=["psycopg", "psycopg2"])
def test_another_database_of_the_server_is_refused(fencepost_postgres, driver):
    def query(**options):
        with contextlib.closing(driver.connect(fencepost_postgres, **options)) as db:
            db.cursor().execute("SELECT * FROM account")

    def query_pooled():
        pooled.cursor().execute("SELECT 1")

    with psycopg.connect(fencepost_postgres) as db:
        db.execute("CREATE TABLE account (balance int)")
    with refused("the database postgres"):
        fencepost.race(query, partial(query, dbname="postgres"))

    server = current_database()._proxy.upstream
    other = {"dbname": "postgres", "host": server.host, "port": server.port}
    with contextlib.closing(driver.connect(fencepost_postgres, **other)) as pooled:
        with refused("the database postgres"):
            fencepost.race(query, query_pooled)
        assert fencepost.race(query, query, reset=query_pooled, allow_hosts=[str(server)]).complete


@pytest.mark.parametrize("content", [b"tool = 1", b"\xff"])
def test_a_pyproject_that_cannot_be_read_is_named(tmp_path, monkeypatch, content):
    (tmp_path / "pyproject.toml").write_bytes(content)
    monkeypatch.setattr("fencepost.base.pytest_private.running_item", lambda: None)
    monkeypatch.syspath_prepend(tmp_path)
    with pytest.raises(ConfigError, match=r"pyproject\.toml: "):
        Surroundings().extend(Policy())
