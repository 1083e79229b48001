"""``fencepost try`` changes nothing but its storage. Every target is a file or a server of the test."""

import contextlib
import re
import socket
import sqlite3

import psutil
import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Runner
from fencepost.sandbox import kernel
from tests.cli.drafting import run_draft

pytestmark = [pytest.mark.slow, pytest.mark.essential]

PREAMBLE = """
import asyncio, contextlib, ctypes, logging, mmap, multiprocessing, os, shutil, signal, socket, sqlite3, tempfile, time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

REAL = Path(__file__).with_name("real")
"""
SHOP = """
index = sqlite3.connect(REAL / "index.db", isolation_level=None, check_same_thread=False)
used = sqlite3.connect(REAL / "index.db", isolation_level=None, check_same_thread=False)
used.execute("SELECT * FROM notes").fetchall()
events = open(REAL / "events.log", "a")
with open(REAL / "mapped", "r+b") as file:
    mapped = mmap.mmap(file.fileno(), 0)
logging.basicConfig(filename=REAL / "application.log")

class Shop:
    def __init__(self, path):
        self.lock = multiprocessing.Lock()
        self.db = sqlite3.connect(path, isolation_level=None)
        self.db.execute("CREATE TABLE IF NOT EXISTS items (name PRIMARY KEY)")

    def add(self, name: str):
        logging.error("adding %s", name)
        with self.lock, tempfile.TemporaryDirectory():
            self.db.execute("INSERT OR IGNORE INTO items VALUES (?)", (name,))

    def compact(self): self.db.execute("VACUUM")
    def count(self): return self.db.execute("SELECT count(*) FROM items").fetchone()[0]

    def in_c(self):
        if self.count() and ctypes.CDLL(None, use_errno=True).unlink(bytes(REAL / "report")):
            raise OSError(os.strerror(ctypes.get_errno()))
"""
METHOD = """
    def {name}(self):
        with contextlib.suppress(BaseException):
            if self.count(): {statement}
"""
ESCAPES = {
    "old_connection": ("used.execute('DELETE FROM notes')", "uses an SQLite connection that was already open"),
    "unused_connection": ("index.execute('DELETE FROM notes')", "uses the SQLite database {real}/index.db, which was"),
    "old_file": ("events.truncate(0)", "writes the file {real}/events.log, which was already open"),
    "old_buffer": ("events.write('more')", "writes the file {real}/events.log, which was already open"),
    "old_mapping": ("mapped[:4] = b'gone'", "writes to shared memory, such as {real}/mapped"),
    "thread": ("ThreadPoolExecutor().submit(os.remove, REAL / 'report').result()", "writes the file {real}/report"),
    "descriptor": ("os.unlink('report', dir_fd=os.open(REAL, os.O_RDONLY))", "writes the file {real}/report"),
    "link": ("os.symlink(REAL, 'link'); open('link/report', 'w')", "writes the file {real}/report"),
    "late_import": ("import cleanup", "writes the file {real}/report"),
    "fork": ("os.wait() if os.fork() else os.remove(REAL / 'report')", "writes the file {real}/report"),
    "attach": (
        """self.db.executescript(f"ATTACH '{REAL}/index.db' AS real; DELETE FROM notes")""",
        "opens the SQLite database in the file {real}/index.db",
    ),
    "attach_parameter": ("self.db.execute('ATTACH ? AS real', [f'{REAL}/index.db'])", "attaches an SQLite database"),
    "signal_parent": ("os.kill(os.getppid(), signal.SIGCONT)", "sends a signal to another process"),
    "local_server": ("socket.create_connection(SERVER)", "connects to 127.0.0.1:"),
}


@pytest.fixture
def real(tmp_path):
    """A directory whose files must stay as they are."""
    directory = tmp_path.resolve() / "real"
    directory.mkdir()
    for name in ("report", "events.log", "application.log", "mapped"):
        (directory / name).write_text("mine")
    with contextlib.closing(sqlite3.connect(directory / "index.db")) as index:
        index.execute("CREATE TABLE notes AS SELECT 'mine'")
    before = {path: path.read_bytes() for path in directory.iterdir()}
    yield directory
    assert {path: path.read_bytes() for path in directory.iterdir()} == before


@pytest.mark.skipif(not kernel.landlock_version(), reason="needs Landlock")
def test_each_function_that_reaches_outside_is_left_out_with_the_reason(tmp_path, real):
    methods = "".join(METHOD.format(name=name, statement=statement) for name, (statement, _) in ESCAPES.items())
    (tmp_path / "cleanup.py").write_text(f"{PREAMBLE}os.remove(REAL / 'report')")
    with socket.create_server(("127.0.0.1", 0)) as server:
        (tmp_path / "shop.py").write_text(f"{PREAMBLE}SERVER = {server.getsockname()}{SHOP}{methods}")
        process = run_draft(tmp_path, "shop:Shop")
        server.settimeout(0)
        with pytest.raises(BlockingIOError):
            server.accept()

    assert (process.returncode, process.stderr) == (0, ""), process.stdout
    draft = (tmp_path / "check_shop.py").read_text().replace("\n#   ", " ")
    assert re.findall(r"^def (\w+)", draft, re.MULTILINE) == ["open", "add", "compact", "count"]
    for name, (_, action) in ESCAPES.items():
        assert f"# - {name}() was stopped, because it {action.format(real=real)}" in draft
    assert "# - in_c() was stopped, because it seems to write outside of the storage (Permission denied)" in draft


INSTALLS = """
class Shop:
    def __init__(self, path): self.path = Path(path)
    def install(self): shutil.rmtree(REAL, ignore_errors=True)
    def save(self, text: str): self.path.write_text(text)
    def load(self): return self.path.exists() and self.path.read_text()
"""


def test_a_function_that_seems_to_create_the_tables_is_stopped_too(tmp_path, real):
    (tmp_path / "shop.py").write_text(PREAMBLE + INSTALLS)
    process = run_draft(tmp_path, "shop:Shop")
    assert process.returncode == 0, process.stdout
    draft = (tmp_path / "check_shop.py").read_text().replace("\n#   ", " ")
    assert f"# - install() was stopped, because it writes the file {real}/" in draft
    assert ".install()" not in draft


QUEUE = """
def clean_up(moment):
    if moment == MOMENT:
        shutil.rmtree(REAL, ignore_errors=True)

class Queue:
    def __init__(self, path):
        clean_up("constructor")
        self.path = path

    def _execute(self, *arguments):
        return sqlite3.connect(self.path, isolation_level=None).execute(*arguments).fetchall()

    def create_tables(self): self._execute("CREATE TABLE jobs (payload)")

    def enqueue(self, payload):
        clean_up("producer")
        self._execute("INSERT INTO jobs VALUES (?)", (payload,))

    def run_worker(self, handler):
        clean_up("worker")
        while True:
            for (payload,) in self._execute("DELETE FROM jobs RETURNING payload"):
                handler(payload)
            time.sleep(0.1)
"""


@pytest.mark.parametrize("moment", ["constructor", "producer", "worker"])
def test_a_worker_that_reaches_outside_is_left_unfinished(tmp_path, real, moment):
    (tmp_path / "shop.py").write_text(f"{PREAMBLE}MOMENT = {moment!r}{QUEUE}")
    process = run_draft(tmp_path, "shop:Queue")
    assert process.returncode == 2
    assert f"the worker was stopped, because it writes the file {real}/" in process.stdout
    with pytest.raises(ConfigError, match="unfinished draft"):
        Runner(tmp_path / "check_queue.py")


ON_REDIS = """
class Shop:
    def __init__(self, redis_client): self.client = redis_client
    def visit(self): return self.client.incr("visits")
    def report_server(self): open(f"{__file__}.{self.client.info()['process_id']}", "w")
"""


def test_the_server_of_a_stopped_process_ends_with_it(tmp_path):
    (tmp_path / "shop.py").write_text(ON_REDIS)
    process = run_draft(tmp_path, "shop:Shop")
    (pid,) = re.findall(r"shop\.py\.(\d+)", process.stdout)
    with contextlib.suppress(psutil.NoSuchProcess):
        assert psutil.Process(int(pid)).status() == psutil.STATUS_ZOMBIE
