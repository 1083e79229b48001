"""``fencepost try`` on modules, coroutines, connections and job queues. Each draft must work with the gate."""

import runpy

import pytest

from fencepost.base.errors import ConfigError
from fencepost.cli.drafts.package import Package
from fencepost.cli.drafts.unfinished import unfinished_worker
from fencepost.cli.drafts.workers import EXAMPLES, library_worker
from fencepost.gate.runner import Runner
from tests.cli.drafting import failure_of, run_draft

pytestmark = pytest.mark.slow


def drafted(directory, source, name):
    """Return the draft for something in ``shop.py``, and the output of the command."""
    (directory / "shop.py").write_text(source)
    process = run_draft(directory, name)
    assert (process.returncode, process.stderr) == (0, ""), process.stdout
    (path,) = directory.glob("check_*.py")
    with Runner(path) as runner:
        assert runner.checks
    return path.read_text(), process.stdout


FILE_IN_A_VARIABLE = """
import json, pathlib, subprocess

DIRECTORY = pathlib.Path(__file__).with_name("data")
PRICES = DIRECTORY / "prices.json"

def load(): return json.loads(PRICES.read_text()) if PRICES.exists() else {}
def save(name: str, price: int):
    DIRECTORY.mkdir(exist_ok=True)
    PRICES.write_text(json.dumps(load() | {name: price}))
def double(price: int): return 2 * price

def export():
    try:
        pathlib.Path(__file__).with_name("precious").write_text(str(load()))
    except OSError:
        pass
def publish(): subprocess.run(["touch", __file__ + ".published", str(PRICES)])
"""


@pytest.mark.essential
def test_a_module_gets_its_paths_redirected_and_cannot_reach_outside(tmp_path):
    (tmp_path / "precious").write_text("mine")
    source, output = drafted(tmp_path, FILE_IN_A_VARIABLE, "shop")
    assert "    shop.PRICES = pathlib.Path(path, 'data/prices.json')\n" in source
    assert "def save(store, name=('a', 'b'), price=(1, 2)):\n    return shop.save(name, price)\n" in source
    assert "double" not in source
    assert "# - export() was stopped, because it writes the file" in source
    assert "# - publish() was stopped, because it starts the program touch" in source
    assert "  {'a': 1}             after save('a', 1), load()" in output
    assert sorted(path.name for path in tmp_path.glob("[!_]*")) == ["check_shop.py", "precious", "shop.py"]
    assert (tmp_path / "precious").read_text() == "mine"


@pytest.mark.essential
def test_a_constructor_that_reaches_outside_is_refused(tmp_path):
    (tmp_path / "shop.py").write_text(
        "import pathlib\n"
        "class Shop:\n"
        "    def __init__(self, path): pathlib.Path(__file__).with_name('state').write_text('new')\n"
        "    def get(self): pass\n"
    )
    process = run_draft(tmp_path, "shop:Shop")
    assert process.returncode == 2
    assert f"open() was stopped, because it writes the file {tmp_path.resolve() / 'state'}" in process.stdout
    with pytest.raises(ConfigError, match="unfinished draft"):
        Runner(tmp_path / "check_shop.py")
    assert sorted(path.name for path in tmp_path.iterdir()) == ["check_shop.py", "shop.py"]


TAKES_A_PATH = """
import pathlib

def read(path): return pathlib.Path(path).read_text() if pathlib.Path(path).exists() else ""
def write(text: str, path="notes.txt"): pathlib.Path(path).write_text(text)
"""
TAKES_A_CONNECTION = """
import sqlite3

def create_tables(conn): conn.execute("CREATE TABLE items (name)")
def add(conn, name: str):
    conn.execute("INSERT INTO items VALUES (?)", (name,))
    conn.commit()
def count(con: sqlite3.Connection): return con.execute("SELECT count(*) FROM items").fetchone()[0]
"""
ONCE_PER_PROCESS = """
import sqlite3

DB_PATH = "shop.db"
_is_ready = False

def get_db():
    global _is_ready
    con = sqlite3.connect(DB_PATH, isolation_level=None)
    if not _is_ready:
        con.execute("CREATE TABLE IF NOT EXISTS items (name)")
        _is_ready = True
    return con

def add(name: str): get_db().execute("INSERT INTO items VALUES (?)", (name,))
def count(): return get_db().execute("SELECT count(*) FROM items").fetchone()[0]
"""
CLIENT_IN_A_VARIABLE = """
import redis

client = redis.Redis(decode_responses=True)

def visit(page: str): return client.incr(page)
"""
ASYNC_METHODS = """
import aiosqlite

class Shop:
    def __init__(self, path): self.path = path
    async def connect(self):
        self.db = await aiosqlite.connect(self.path, isolation_level=None)
        await self.db.execute("CREATE TABLE IF NOT EXISTS items (name)")
    async def close(self): await self.db.close()
    async def add(self, name: "str | None"): await self.db.execute("INSERT INTO items VALUES (?)", (name,))
    async def count(self): return (await self.db.execute_fetchall("SELECT count(*) FROM items"))[0][0]
"""
TAKES_A_CLIENT = """
class Shop:
    def __init__(self, redis_client, name):
        self.client, self.name, self.is_held = redis_client, name, False

    def acquire(self, blocking=True, timeout=None):
        assert blocking or timeout is None
        is_new = bool(self.client.set(self.name, 1, nx=True))
        self.is_held |= is_new
        return is_new

    def release(self):
        if not self.is_held:
            raise RuntimeError("not acquired")
        self.is_held = False
        self.client.delete(self.name)
"""
HAS_A_FACTORY = """
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    import asyncpg

class Driver(Protocol):
    def execute(self): ...

class Shop:
    def __init__(self, driver: Driver): self.driver = driver
    @classmethod
    def from_connection(cls, connection: "asyncpg.Connection"): return cls(connection)
    async def install(self): await self.driver.execute("CREATE TABLE items (name text)")
    async def add(self, name: str): await self.driver.execute("INSERT INTO items VALUES ($1)", name)
    async def has_items(self): return await self.driver.fetchval("SELECT count(*) > 0 FROM items")
"""
NEVER_COMMITS = """
import sqlite3

class Shop:
    def __init__(self, connection: sqlite3.Connection):
        self.connection = connection
        connection.execute("CREATE TABLE IF NOT EXISTS items (name PRIMARY KEY)")
    def add(self, name: str): return self.connection.execute("INSERT OR IGNORE INTO items VALUES (?)", (name,)).rowcount
"""


@pytest.mark.parametrize(
    ("source", "name", "expected"),
    [
        pytest.param(TAKES_A_PATH, "shop", ["shop.read(store)", "shop.write(text, path=store)"], id="path"),
        pytest.param(
            TAKES_A_CONNECTION,
            "shop",
            [
                "@fencepost.setup",
                "return sqlite3.connect(path)\n",
                "shop.add(connection, name)",
                "shop.count(connection)",
            ],
            id="connection",
        ),
        pytest.param(
            ONCE_PER_PROCESS, "shop", ["shop.DB_PATH = os.path.join(path, 'shop.db')", "def count("], id="once"
        ),
        pytest.param(
            CLIENT_IN_A_VARIABLE,
            "shop",
            ['STORAGE = "redis"', "shop.client = redis.Redis.from_url(path, decode_responses=True)", "def visit("],
            id="global client",
        ),
        pytest.param(
            ASYNC_METHODS,
            "shop:Shop",
            ["    await shop.connect()\n", "async def add(shop, name=('a', 'b')):\n    return await shop.add(name)"],
            id="async",
        ),
        pytest.param(
            TAKES_A_CLIENT,
            "shop:Shop",
            ["Shop(redis.Redis.from_url(path), name='a')", "shop.acquire(blocking=False)", "def release("],
            id="lock",
        ),
        pytest.param(
            HAS_A_FACTORY,
            "shop:Shop",
            ["Shop.from_connection(connection)", "await shop.install()", "async def has_items("],
            id="factory",
        ),
        pytest.param(NEVER_COMMITS, "shop:Shop", ["sqlite3.connect(path, isolation_level=None)"], id="no commit"),
    ],
)
def test_the_storage_reaches_the_code_in_the_way_that_it_expects(tmp_path, source, name, expected):
    draft, _ = drafted(tmp_path, source, name)
    assert [text for text in expected if text not in draft] == []
    assert "not checked" not in draft
    assert "get_db" not in draft


def test_a_function_with_the_name_of_its_package_is_left_out_for_that_reason(tmp_path):
    draft, _ = drafted(tmp_path, TAKES_A_PATH + "def shop(path): pass", "shop")
    assert "def read(" in draft
    assert "def write(" in draft
    assert "# - shop() would hide its own package" in draft


QUEUE = """
import sqlite3, time

class Job:
    def __init__(self, payload): self.payload = payload

class Queue:
    def __init__(self, path): self.path = path
    def _execute(self, *arguments):
        return sqlite3.connect(self.path, isolation_level=None).execute(*arguments).fetchall()
    def _work(self, handle):
        while True:
            for (payload,) in self._execute("DELETE FROM jobs RETURNING payload"):
                handle(payload)
            time.sleep(0.1)

    def create_tables(self): self._execute("CREATE TABLE jobs (payload)")
    def enqueue(self, payload): self._execute("INSERT INTO jobs VALUES (?)", (payload,))
"""
WITH_HANDLER = """
    def run_worker(self, handler): self._work(lambda payload: handler(Job(payload)))
"""
WITH_DECORATOR = """
    def task(self, function):
        self.function = function
        function.delay = self.enqueue
        return function
    def run(self): self._work(self.function)
"""


@pytest.mark.parametrize(
    ("methods", "expected"),
    [
        pytest.param(WITH_HANDLER, ["did(job.payload)", "queue.run_worker(handle)"], id="handler"),
        pytest.param(WITH_DECORATOR, ["@queue.task\n", "send_email.delay(job)", "queue.run()"], id="decorator"),
    ],
)
def test_a_job_queue_gets_a_worker_that_runs(tmp_path, methods, expected):
    draft, output = drafted(tmp_path, QUEUE + methods, "shop:Queue")
    assert [text for text in [*expected, "def make():\n    queue.create_tables()"] if text not in draft] == []
    assert "left to do:\n  - replace did(job) with your own job" in output


@pytest.mark.parametrize("library", sorted(file.stem for file in EXAMPLES.iterdir()))
def test_a_known_library_gets_its_example(library):
    source = library_worker(Package(library))
    compile(source, library, "exec")
    assert "did(" in source
    assert "# type:" not in source


@pytest.mark.parametrize("library", sorted(file.stem for file in EXAMPLES.iterdir()))
def test_an_example_that_has_failed_cannot_be_imported(tmp_path, library):
    unfinished = unfinished_worker(library_worker(Package(library)), ConfigError("no\nserver"))
    path = tmp_path / "check_queue.py"
    path.write_text(unfinished.source(path))
    with pytest.raises(NotImplementedError, match="unfinished draft"):
        runpy.run_path(str(path))


def test_a_worker_that_cannot_start_is_left_unfinished(tmp_path):
    (tmp_path / "shop.py").write_text(QUEUE.replace("INSERT INTO jobs", "INSERT INTO nowhere") + WITH_HANDLER)
    process = run_draft(tmp_path, "shop:Queue")
    assert process.returncode == 2
    assert "no such table: nowhere" in process.stdout
    assert "# TODO: correct how the queue is created" in (tmp_path / "check_queue.py").read_text()


def test_the_reason_why_a_submodule_cannot_be_imported_is_shown(tmp_path):
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop" / "orders.py").write_text("from os import nothing")
    assert "cannot import name 'nothing'" in failure_of(run_draft(tmp_path, "shop.orders"))
