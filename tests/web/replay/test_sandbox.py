"""What a replay tries outside of the copy is stopped and named. Every target is a file or a server of the test."""

import contextlib
import ctypes
import ctypes.util
import fcntl
import gc
import importlib
import logging
import mmap
import multiprocessing
import os
import platform
import shutil
import socket
import sqlite3
import struct
import subprocess
import sys
import tempfile
import uuid
from pathlib import Path
from socket import gethostbyname

import psycopg2
import pytest

from fencepost.findings.paths import relative_path
from fencepost.sandbox import kernel
from fencepost.sandbox.descriptors import detach_descriptors, file_positions
from fencepost.sandbox.tripwires import set_tripwires
from fencepost.web.adapters.orms.base import Address
from fencepost.web.replay.limits import MAX_FILE_BYTES, MAX_GROWTH_BYTES, limit_resources
from fencepost.web.replay.sandbox import ReplaySandbox
from fencepost.web.replay.server import _isolate
from tests.web.replays import in_replay, is_untouched

pytestmark = pytest.mark.essential

# ruff: noqa: S603, S605, S607 - the sandbox is to stop these commands

LIBC = ctypes.CDLL(None)


@pytest.fixture
def scratch(tmp_path):
    (tmp_path / "scratch").mkdir()
    return tmp_path / "scratch"


@pytest.fixture
def precious(tmp_path):
    """A file that must stay as it is, and alone in its directory."""
    path = tmp_path / "data" / "precious"
    path.parent.mkdir()
    path.write_text("precious")
    before = path.stat()
    yield path
    after = path.stat()
    assert (after.st_mode, after.st_mtime_ns, after.st_nlink) == (before.st_mode, before.st_mtime_ns, 1)
    assert path.read_text() == "precious"
    assert list(path.parent.iterdir()) == [path]


@pytest.fixture
def sandboxed(scratch):
    """Return a function that replays another, in an application that swallows every error."""
    address = Address(host=str(scratch.parent), port=1, user="", password="", database="copy")

    def run(function, positions=None):
        positions = positions or file_positions()

        def replay(link):
            channel = link._channel
            link.connect(channel, set_tripwires(detach_descriptors({channel.fileno()}, positions)))
            ReplaySandbox(address, str(scratch), link)
            with contextlib.suppress(Exception):
                return function()

        return in_replay(replay)

    return run


def directory_of(path):
    return os.open(path.parent, os.O_RDONLY)


def through_link(path):
    os.symlink(path, "link")
    return Path("link")


WRITES = {
    "append": lambda path: path.open("a"),
    "relative": lambda _: Path("../data/precious").write_text(""),
    "symlink": lambda path: through_link(path).write_text(""),
    "hard link": lambda path: os.link(path, "link"),
    "open at": lambda path: os.open(path.name, os.O_TRUNC | os.O_WRONLY, dir_fd=directory_of(path)),
    "remove at": lambda path: os.remove(path.name, dir_fd=directory_of(path)),
    "rename at": lambda path: os.rename(path.name, "moved", src_dir_fd=directory_of(path)),
    "chmod": lambda path: os.chmod(os.open(path, os.O_RDONLY), 0),
    "utime": os.utime,
    "truncate": lambda path: os.truncate(path, 0),
    "lock": lambda path: fcntl.flock(os.open(path, os.O_RDONLY), fcntl.LOCK_EX),
    "sqlite": lambda path: sqlite3.connect(f"file:{path}?mode=rw", uri=True),
    "attach": lambda path: sqlite3.connect(":memory:").execute(f"ATTACH '{path}' AS other"),
    "vacuum into": lambda path: sqlite3.dbapi2.connect(":memory:").execute("VACUUM INTO ?", [str(path)]),
}


@pytest.mark.slow
@pytest.mark.parametrize("write", WRITES.values(), ids=WRITES)
def test_a_write_is_stopped_and_names_its_file_and_line(sandboxed, precious, scratch, monkeypatch, write):
    this_file = relative_path(__file__)
    monkeypatch.chdir(scratch)
    obstacle = sandboxed(lambda: write(precious)).obstacle
    assert f"the file {precious} ({this_file}:" in obstacle


@pytest.mark.slow
def test_temporary_files_and_reads_are_allowed(sandboxed, precious):
    def work():
        directory = Path(tempfile.mkdtemp())
        os.mkdir(directory / "inner")
        shutil.copy2(precious, directory / "inner")
        os.symlink(precious, directory / "link")
        sqlite3.connect(directory / "db").executescript("CREATE TABLE t (a); VACUUM; ATTACH ':memory:' AS other")
        shutil.rmtree(directory)
        precious.parent.mkdir(exist_ok=True)
        Path(os.devnull).write_text("nothing")
        with tempfile.TemporaryFile() as file:
            return file.write(b"done")

    outcome = sandboxed(work)
    assert (outcome.obstacle, outcome.value) == ("", 4)


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["ab", "r+b"])
def test_a_write_to_an_open_file_is_noticed(sandboxed, precious, mode):
    with precious.open(mode, buffering=0) as file:
        assert sandboxed(dict).obstacle == ""
        obstacle = sandboxed(lambda: file.write(b"x")).obstacle
    assert obstacle == f"writes the file {precious}, which was already open"


@pytest.mark.slow
def test_output_and_logs_are_discarded(sandboxed, precious, tmp_path, capfd):
    log = tmp_path / "application.log"

    def report(file):
        _isolate()
        logger = logging.getLogger(__name__)
        logger.addHandler(logging.FileHandler(precious, delay=True))
        logger.critical("x")
        print("x", flush=True)
        os.write(2, b"x")
        return file.write(b"x")

    with log.open("ab", buffering=0) as file:
        outcome = sandboxed(lambda: report(file))
    assert (outcome.obstacle, outcome.value) == ("", 1)
    assert log.read_text() == ""
    assert capfd.readouterr() == ("", "")


@pytest.mark.slow
def test_python_need_not_have_memfd_create(sandboxed, precious, monkeypatch):
    monkeypatch.delattr("posix.memfd_create", raising=False)
    with precious.open("ab", buffering=0) as file:
        assert sandboxed(lambda: file.write(b"x")).obstacle.startswith("writes the file")


@pytest.mark.slow
def test_an_upload_can_be_read_after_the_test_has_read_it(sandboxed):
    with tempfile.TemporaryFile(buffering=0) as upload:
        upload.write(b"header, body")
        upload.seek(8)
        positions = file_positions()
        upload.read()
        outcome = sandboxed(lambda: (upload.read(), upload.write(b"!")), positions)
        assert (outcome.obstacle, outcome.value) == ("", (b"body", 1))
        assert os.pread(upload.fileno(), 99, 0) == b"header, body"


@pytest.mark.slow
def test_a_write_to_a_mapped_file_is_stopped(sandboxed, precious):
    with precious.open("r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        assert sandboxed(lambda: memory[:3]).value == b"pre"
        obstacle = sandboxed(lambda: memory.write(b"x")).obstacle
    assert obstacle.startswith("writes to shared memory")
    assert str(precious) in obstacle


@pytest.mark.slow
@pytest.mark.parametrize("journal", ["delete", "wal"])
def test_an_open_sqlite_connection_is_not_used(sandboxed, tmp_path, journal):
    with contextlib.closing(sqlite3.connect(tmp_path / "db", isolation_level=None)) as connection:
        connection.executescript(f"PRAGMA journal_mode = {journal}; CREATE TABLE t (a)")
        connection.execute("INSERT INTO t VALUES (1)")
        obstacle = sandboxed(lambda: connection.execute("INSERT INTO t VALUES (1)")).obstacle
        assert obstacle.startswith("uses an SQLite connection that was already open")
        assert connection.execute("SELECT count(*) FROM t").fetchone() == (1,)


def test_an_sqlite_connection_is_found_even_if_the_garbage_collector_is_frozen(sandboxed):
    with contextlib.closing(sqlite3.connect(":memory:")) as connection:
        gc.freeze()
        try:
            obstacle = sandboxed(lambda: connection.execute("SELECT 1").fetchone()).obstacle
        finally:
            gc.unfreeze()
    assert obstacle.startswith("uses an SQLite connection that was already open")


def connect_in_c(address):
    packed = struct.pack("=H", socket.AF_INET) + struct.pack("!H4s8x", address[1], socket.inet_aton(address[0]))
    return LIBC.connect(LIBC.socket(socket.AF_INET, socket.SOCK_STREAM, 0), packed, len(packed))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("connect", "reason"),
    [
        (socket.create_connection, "connects to {}:{} ("),
        (lambda address: socket.socket().connect_ex(address), "connects to {}:{} ("),
        (lambda at: psycopg2.connect(host=at[0], port=at[1], connect_timeout=2), "connects to PostgreSQL at {}:{} ("),
        (lambda address: socket.create_connection(("localhost", address[1])), "connects to localhost:{1} ("),
        (lambda address: socket.create_connection((socket.gethostname(), address[1])), "connects to {0}:{1} ("),
        (connect_in_c, "connects to the network through a library written in C ("),
    ],
)
def test_a_connection_is_stopped(sandboxed, listener, connect, reason):
    address = listener.getsockname()
    assert sandboxed(lambda: connect(address)).obstacle.startswith(reason.format(*address))
    assert is_untouched(listener)


OWN_LOOKUPS = {
    "by name": (lambda name: gethostbyname(name.upper()), "127.0.0.1"),
    "with aliases": (lambda name: socket.gethostbyname_ex(name)[2], ["127.0.0.1"]),
    "of the full name": (lambda _: socket.gethostbyname(socket.getfqdn()), "127.0.0.1"),
    "by address": (lambda name: socket.gethostbyaddr(socket.gethostbyname(name))[0], "localhost.localdomain"),
    "of localhost": (lambda _: socket.getaddrinfo("localhost", None)[0][4], ("127.0.0.1", 0)),
    "of IPv6": (lambda name: socket.getaddrinfo(name.encode(), None, socket.AF_INET6)[0][4], ("::1", 0, 0, 0)),
    "with a port": (
        lambda name: socket.getaddrinfo(name, "80", type=socket.SOCK_STREAM),
        [(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", ("127.0.0.1", 80))],
    ),
    "name info": (lambda _: socket.getnameinfo(("127.0.0.1", 0), 0), ("localhost.localdomain", "0")),
}


@pytest.mark.slow
@pytest.mark.parametrize(("look_up", "answer"), OWN_LOOKUPS.values(), ids=OWN_LOOKUPS)
def test_the_own_name_is_answered_with_loopback(sandboxed, look_up, answer):
    outcome = sandboxed(lambda: look_up(socket.gethostname()))
    assert (outcome.obstacle, outcome.value) == ("", answer)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["gethostbyname", "gethostbyname_ex", "gethostbyaddr"])
def test_the_look_up_of_another_host_is_stopped(sandboxed, name):
    assert sandboxed(lambda: getattr(socket, name)("127.0.0.2")).obstacle.startswith("looks up the host 127.0.0.2 (")


@pytest.mark.slow
def test_a_mocked_look_up_keeps_its_answer(sandboxed, monkeypatch):
    monkeypatch.setattr(socket, "gethostbyname", lambda _: "mocked")
    assert sandboxed(lambda: socket.gethostbyname(socket.gethostname())).value == "mocked"


@pytest.mark.slow
def test_a_datagram_is_stopped(sandboxed):
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 0))
        address = server.getsockname()
        outcome = sandboxed(lambda: socket.socket(type=socket.SOCK_DGRAM).sendmsg([b"x"], [], 0, address))
        assert outcome.obstacle.startswith("connects to 127.0.0.1:")
        assert is_untouched(server)


@pytest.mark.slow
def test_another_database_behind_the_proxy_is_refused(sandboxed, tmp_path):
    outcome = sandboxed(lambda: psycopg2.connect(host=str(tmp_path), port=1, dbname="shop"))
    assert outcome.obstacle.startswith("connects to the database shop at ")


@pytest.mark.slow
@pytest.mark.parametrize("use", [lambda client: client.sendall(b"x"), lambda client: client.recv(1)], ids="wr")
def test_the_use_of_an_open_connection_is_noticed(sandboxed, listener, use):
    host, port = listener.getsockname()
    with socket.create_connection((host, port)) as client, listener.accept()[0] as server:
        obstacle = sandboxed(lambda: use(client)).obstacle
        assert obstacle == f"uses a connection to {host}:{port}, which was already open"
        assert is_untouched(server)


@pytest.mark.slow
def test_an_open_pipe_is_neither_written_nor_read(sandboxed):
    reading, writing = os.pipe()
    with open(reading, "rb", buffering=0) as reader, open(writing, "wb", buffering=0) as writer:
        writer.write(b"of the test")
        assert sandboxed(lambda: writer.write(b"x")).obstacle == "uses a connection to a pipe, which was already open"
        assert sandboxed(lambda: reader.read(1)).value == b""
        assert reader.read(99) == b"of the test"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("start", "reason"),
    [
        (lambda path: subprocess.run(["rm", path], check=False), "starts the program rm ("),
        (lambda path: os.system(f"rm {path}"), "starts the program rm ("),
        (lambda path: multiprocessing.get_context("fork").Process(target=path.unlink).start(), "starts a process ("),
        (lambda path: multiprocessing.get_context("spawn").Process(target=path.unlink).start(), "starts a process ("),
    ],
    ids=["subprocess", "system", "fork", "spawn"],
)
def test_a_new_process_is_stopped(sandboxed, precious, start, reason):
    assert sandboxed(lambda: start(precious)).obstacle.startswith(reason)


@pytest.fixture
def late_import(tmp_path, monkeypatch):
    """Return a function that writes a module, and returns a view that imports it."""
    monkeypatch.syspath_prepend(tmp_path)

    def write(source):
        (tmp_path / "printer.py").write_text(source)
        return lambda: importlib.import_module("printer").RESULT

    return write


@pytest.mark.slow
def test_an_import_finds_the_libraries_that_it_would_in_the_test(sandboxed, late_import):
    names = ["c", "m", "z", "no-such-library"]
    view = late_import(f"from ctypes.util import find_library\nRESULT = list(map(find_library, {names}))")
    outcome = sandboxed(view)
    assert (outcome.obstacle, outcome.value) == ("", list(map(ctypes.util.find_library, names)))


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="macOS needs no program for that")
def test_a_library_is_found_outside_of_the_cache_of_the_loader(sandboxed, tmp_path, monkeypatch):
    (tmp_path / "libprinter.so").write_text("INPUT(libprinter.so.1)")
    (tmp_path / "libprinter.so.1").write_bytes(b"\x7fELF")
    monkeypatch.setenv("LD_LIBRARY_PATH", str(tmp_path))
    assert sandboxed(lambda: ctypes.util.find_library("printer")).value == str(tmp_path / "libprinter.so.1")


@pytest.mark.slow
@pytest.mark.parametrize("question", ["platform.platform", "platform.architecture", "uuid.getnode"])
def test_a_question_about_the_machine_needs_no_program(sandboxed, late_import, monkeypatch, question):
    monkeypatch.setattr(platform, "_uname_cache", None)
    monkeypatch.setattr(platform, "_platform_cache", {})
    monkeypatch.setattr(uuid, "_node", None)
    monkeypatch.setattr(uuid, "_generate_time_safe", None)  # as without libuuid
    outcome = sandboxed(late_import(f"import platform, uuid\nRESULT = {question}()"))
    assert outcome.obstacle == ""
    assert outcome.value


@pytest.mark.slow
def test_a_mocked_answer_about_the_machine_stays(sandboxed, monkeypatch):
    monkeypatch.setattr(ctypes.util, "find_library", lambda _: "mocked")
    assert sandboxed(lambda: ctypes.util.find_library("c")).value == "mocked"


@pytest.mark.slow
def test_any_other_program_of_an_import_is_stopped_and_names_the_module(sandboxed, late_import, precious):
    view = late_import(f"import subprocess\nsubprocess.run(['rm', '{precious}'])")
    assert sandboxed(view).obstacle.startswith("starts the program rm while it imports printer (")


@pytest.mark.slow
def test_a_signal_is_stopped(sandboxed):
    with subprocess.Popen([sys.executable, "-Sc", "input()"], stdin=subprocess.PIPE) as process:
        assert sandboxed(lambda: os.kill(process.pid, 9)).obstacle.startswith("sends a signal to another process")
        process.communicate(b"\n")
    assert process.returncode == 0


@pytest.mark.slow
@pytest.mark.skipif(not kernel.landlock_version(), reason="the kernel has no Landlock")
def test_the_kernel_refuses_a_write_of_c_code(sandboxed, precious):
    def write():
        return LIBC.open(bytes(precious), os.O_WRONLY), LIBC.unlink(bytes(precious))

    assert sandboxed(write).value == (-1, -1)


@pytest.mark.slow
@pytest.mark.skipif(not kernel.landlock_version(), reason="the kernel has no Landlock")
def test_the_kernel_refuses_a_program_of_c_code(sandboxed):
    assert os.waitstatus_to_exitcode(sandboxed(lambda: LIBC.system(b"exit 0")).value) == 127


def test_memory_is_bounded():
    def allocate(_link):
        limit_resources()
        with pytest.raises(MemoryError):
            bytes(MAX_GROWTH_BYTES + 2**28)
        return True

    assert in_replay(allocate).value


def test_the_size_of_a_file_is_bounded():
    def grow(_link):
        limit_resources()
        with tempfile.TemporaryFile() as file, pytest.raises(OSError, match="too large"):
            file.truncate(MAX_FILE_BYTES + 1)
        return True

    assert in_replay(grow).value


def test_a_fork_is_killed_first_if_memory_runs_out():
    def read_score(_link):
        limit_resources()
        return int(kernel.read_proc("oom_score_adj"))

    assert in_replay(read_score).value == 1000
