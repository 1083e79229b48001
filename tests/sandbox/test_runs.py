"""The layer in Python, by itself: what it refuses, and what ordinary code may do."""

import contextlib
import ctypes.util
import io
import logging.handlers
import os
import re
import shutil
import signal
import socket
import sqlite3
import subprocess
import sys
import tempfile
from pathlib import Path

import psycopg2
import pytest
import redis

from fencepost.base.errors import ConfigError
from fencepost.sandbox.endpoints import Endpoint
from fencepost.sandbox.policy import Policy
from tests.sandbox.support import create_real_files, silent_server

pytestmark = pytest.mark.essential

# ruff: noqa: S603, S605, S607 - the sandbox is to stop these commands


def query(database, *statements, **options):
    with contextlib.closing(sqlite3.connect(database, isolation_level=None, **options)) as connection:
        return [connection.execute(statement).fetchall() for statement in statements][-1]


def write_through_link(real):
    os.symlink(real, "link")
    Path("link/notes").write_text("")


@contextlib.contextmanager
def opened(directory):
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def truncate_by_descriptor(real):
    with opened(real) as directory:
        os.open("notes", os.O_WRONLY | os.O_TRUNC, dir_fd=directory)


def bind_socket(real):
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(os.path.relpath(real / "socket"))


WRITES = {
    "overwrite": lambda real: (real / "notes").write_text(""),
    "create": lambda real: (real / "new").touch(),
    "relative": lambda _: Path("../real/notes").write_text(""),
    "bytes": lambda real: io.FileIO(os.fsencode(real / "notes"), "a"),
    "symlink": write_through_link,
    "hard link": lambda real: os.link(real / "notes", "link"),
    "dir_fd": truncate_by_descriptor,
    "delete": lambda real: (real / "notes").unlink(),
    "rmtree": shutil.rmtree,
    "move away": lambda real: shutil.move(real / "notes", "notes"),
    "mkdir": lambda real: (real / "media").mkdir(),
    "chmod": lambda real: (real / "notes").chmod(0),
    "socket": bind_socket,
    "new database": lambda real: sqlite3.connect(real / "new.db"),
    "class": lambda real: sqlite3.Connection(real / "shop.db"),
    "log by FileIO": lambda real: io.FileIO(real / "app.log", "a"),
}


@pytest.mark.parametrize("write", WRITES.values(), ids=WRITES)
def test_a_write_is_refused_with_its_line_its_path_and_the_remedy(sandboxed, real, write):
    message = rf"test_runs.py:\d+: the sandbox stops code that .* {real}.*, or pass --allow-path {real}"
    with sandboxed(), pytest.raises(ConfigError, match=message):
        write(real)


def test_a_neighbor_of_an_allowed_path_is_refused(sandboxed, real):
    with sandboxed(policy=Policy.of(paths=real / "note")), pytest.raises(ConfigError):
        (real / "notes").write_text("")


def save_atomically(directory):
    with tempfile.NamedTemporaryFile(dir=directory, delete=False) as file:
        os.replace(file.name, directory / "state.json")


@pytest.mark.parametrize(
    "write",
    [
        save_atomically,
        lambda directory: [(directory / name).touch() for name in ("state.lock", "state.json")],
        lambda directory: (directory / "a" / "b" / "c").mkdir(parents=True),
        lambda directory: os.makedirs(directory / "a" / "b" / "c"),
    ],
    ids=["random name", "lock", "mkdir", "makedirs"],
)
def test_the_exception_that_a_refusal_names_is_enough(sandboxed, tmp_path, write):
    directory = create_real_files(tmp_path / "data")
    with sandboxed(), pytest.raises(ConfigError) as refusal:
        write(directory)
    named = str(refusal.value).rpartition("--allow-path ")[2]
    assert named.startswith(str(directory))
    with sandboxed(policy=Policy.of(paths=named)):
        write(directory)


def test_a_refusal_never_advises_to_open_the_whole_project(sandboxed, real, monkeypatch):
    monkeypatch.setattr("fencepost.sandbox.audit.START_DIRECTORY", str(real))
    with sandboxed(), pytest.raises(ConfigError, match=f"--allow-path {real}/new$"):
        (real / "new").touch()


def test_an_allowed_path_can_be_changed(sandboxed, tmp_path):
    files = create_real_files(tmp_path / "allowed")
    with sandboxed(policy=Policy.of(paths=[files / "shop.db", files / "new"])):
        query(files / "shop.db", "UPDATE item SET price = 8")
        (files / "new" / "below").mkdir(parents=True)
    assert query(files / "shop.db", "SELECT * FROM item") == [(8,)]


@pytest.mark.parametrize("name", ["{}/shop.db", "{}/wal.db", "file:{}/wal.db?mode=ro", "file:{}/shop.db?mode=rw"])
def test_a_database_can_be_read(sandboxed, real, name):
    harmless = [
        "PRAGMA journal_mode = WAL",
        "CREATE TABLE IF NOT EXISTS item (price)",
        "CREATE TEMP TABLE mine AS SELECT * FROM item",
    ]
    with sandboxed():
        assert query(name.format(real), *harmless, "SELECT * FROM mine, json_each('[1]') LIMIT 1", uri=True)[0][0] == 7


def test_a_database_that_is_in_use_is_read_with_its_latest_rows(sandboxed, tmp_path):
    database = create_real_files(tmp_path / "busy") / "wal.db"
    with contextlib.closing(sqlite3.connect(database, isolation_level=None)) as writer:
        writer.execute("UPDATE item SET price = 8")
        with sandboxed():
            assert query(database, "SELECT * FROM item") == [(8,)]


@pytest.mark.parametrize(
    "statement",
    [
        "INSERT INTO item VALUES (1)",
        "UPDATE item SET price = 0",
        "DELETE FROM item",
        "DROP TABLE item",
        "CREATE TABLE other (a)",
        "CREATE INDEX by_price ON item (price)",
        "ALTER TABLE item ADD COLUMN name",
    ],
)
def test_a_change_of_a_database_is_reported_although_sqlite_hides_the_exception(sandboxed, real, refusals, statement):
    with sandboxed(), pytest.raises(sqlite3.DatabaseError):
        query(real / "shop.db", statement)
    assert f"changes the SQLite database in the file {real}/shop.db" in refusals()[0]


def test_logs_are_discarded(sandboxed, real):
    record = logging.makeLogRecord({"msg": "paid"})
    with sandboxed():
        (real / "logs").mkdir(exist_ok=True)
        for name in ("app.log", "logs/errors.txt"):
            with (real / name).open("a") as log:
                log.write("paid")
        with contextlib.closing(logging.handlers.RotatingFileHandler(real / "notes", "a", 1, 1)) as handler:
            handler.handle(record)
            handler.handle(record)


def test_a_log_that_is_read_again_is_data(sandboxed, real):
    with sandboxed():
        (real / "events.log").write_text("paid")
        with pytest.raises(ConfigError, match=f"keeps data in the file {real}/events.log"):
            (real / "events.log").read_text()


def test_a_log_within_the_run_is_written(sandboxed, own):
    with sandboxed():
        (own / "logs").mkdir()
        (own / "logs" / "wal.log").write_text("paid")
        assert (own / "logs" / "wal.log").read_text() == "paid"


def test_temporary_files_and_existing_directories_need_no_exception(sandboxed, real, monkeypatch):
    monkeypatch.chdir(real)
    with sandboxed(), tempfile.TemporaryDirectory() as directory, opened(directory) as descriptor:
        os.makedirs(real, exist_ok=True)
        os.close(os.open("file", os.O_CREAT, dir_fd=descriptor))
        Path(os.devnull).write_text("nothing")
        assert os.listdir(directory) == ["file"]


def connect_to(address):
    with socket.socket() as client:
        client.connect(address)


@pytest.mark.parametrize(
    "connect",
    [
        connect_to,
        lambda address: connect_to(("localhost", address[1])),
        lambda address: psycopg2.connect(host=address[0], port=address[1], connect_timeout=2),
    ],
    ids=["address", "name", "libpq"],
)
def test_a_connection_is_refused(sandboxed, server, connect):
    with (
        sandboxed(),
        pytest.raises(ConfigError, match=rf"connects to \S+:{server[1]}; .* --allow-host \S+:{server[1]}"),
    ):
        connect(server)


def test_a_host_is_refused_before_its_lookup(sandboxed):
    with sandboxed(), pytest.raises(ConfigError, match=re.escape("connects to payments.invalid:443")):
        socket.getaddrinfo("payments.invalid", 443)


def test_a_unix_socket_is_refused(sandboxed, tmp_path_factory):
    path = tmp_path_factory.mktemp("s") / "s"
    with silent_server(path, socket.AF_UNIX), socket.socket(socket.AF_UNIX) as client:  # noqa: SIM117 - in this order
        with sandboxed(), pytest.raises(ConfigError, match=f"connects to {path}"):
            client.connect(str(path))


def test_a_datagram_is_refused_although_the_run_has_that_port_for_tcp(sandboxed):
    with contextlib.ExitStack() as stack:
        client = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        address = stack.enter_context(silent_server(("127.0.0.1", 0), kind=socket.SOCK_DGRAM))
        stack.enter_context(sandboxed())
        with contextlib.suppress(OSError):  # another process may have the port
            stack.enter_context(socket.create_server(address))
        with pytest.raises(ConfigError):
            client.sendto(b"paid", address)


def test_the_servers_of_the_run_can_be_reached(sandboxed):
    with (
        sandboxed(),
        socket.create_server(("", 0)) as streams,
        socket.socket(type=socket.SOCK_DGRAM) as datagrams,
        socket.socket() as unused,
    ):
        socket.create_connection(("localhost", streams.getsockname()[1])).close()
        datagrams.bind(("127.0.0.1", 0))
        datagrams.sendto(b"hello", datagrams.getsockname())
        assert datagrams.recv(9) == b"hello"
        unused.bind(("127.0.0.1", 0))  # as to find a port for a subprocess, which has yet to listen
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(unused.getsockname())


def test_a_server_that_python_has_not_seen_belongs_to_the_run_if_its_process_does(sandboxed):
    with socket.create_server(("127.0.0.1", 0)) as earlier, sandboxed(root_pid=os.getpid()):
        socket.create_connection(earlier.getsockname()).close()
        earlier.accept()[0].close()


def test_another_database_on_a_server_of_the_run_is_refused(sandboxed, server):
    with (
        sandboxed(servers=(Endpoint(*server),), postgres_databases=("fencepost_reproducer",)),
        pytest.raises(ConfigError, match="connects to the database shop"),
    ):
        psycopg2.connect(host=server[0], port=server[1], dbname="shop", connect_timeout=2)


def test_another_database_of_redis_is_refused(sandboxed, server):
    with (
        sandboxed(servers=(Endpoint(*server),), redis_databases=(15,)),
        pytest.raises(ConfigError, match=r"connects to database 0 of a Redis server$"),
    ):
        redis.Redis(*server).flushdb()


def test_a_link_that_was_there_from_the_start_is_followed(sandboxed, own, real):
    (own / "link").symlink_to(real / "data")
    with sandboxed(has_links=True), pytest.raises(ConfigError, match="writes the file"):
        (own / "link").write_text("")


@pytest.mark.parametrize(
    ("start", "name"),
    [
        (lambda path: subprocess.run(["rm", path], check=False), "rm"),
        (lambda path: os.system(f"rm {path}"), "sh"),
        (lambda path: os.posix_spawn("/bin/rm", ["rm", path], {}), "rm"),
    ],
    ids=["subprocess", "system", "posix_spawn"],
)
def test_a_program_is_refused_if_the_kernel_cannot_confine_it(sandboxed, real, start, name):
    with sandboxed(), pytest.raises(ConfigError, match=f"cannot confine it.* --allow-program {name}$"):
        start(real / "notes")


def test_a_program_starts_if_the_user_or_the_standard_library_has_named_it(sandboxed):
    with sandboxed(policy=Policy.of(programs="true")):
        assert subprocess.run(["true"], check=False).returncode == 0
        assert ctypes.util.find_library("c")


def test_only_the_processes_of_the_run_get_signals(sandboxed):
    with subprocess.Popen([sys.executable, "-c", "input()"], stdin=subprocess.PIPE) as process:
        with sandboxed(), pytest.raises(ConfigError, match="sends a signal to another process"):
            os.kill(process.pid, signal.SIGKILL)
        with sandboxed(root_pid=os.getpid()):
            os.kill(process.pid, signal.SIGTERM)
        assert process.wait() == -signal.SIGTERM
