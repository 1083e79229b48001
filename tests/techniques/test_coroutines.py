"""A system may consist of coroutines: their tasks are cancelled, and several of them use one handle."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from fencepost.reproducer.render import alone

from fencepost.errors import ConfigError
from fencepost.runner import Check, Result, Runner

TRANSFER = """
import asyncio, sqlite3, threading
from fencepost import Call, Model

class Transfer(Model):
    empty = (5, 5)
    def actions(self, state):
        if state[0] > 2:
            yield Call("move")
    def move(self, state):
        return (state[0] - 1, state[1] + 1), state[0] - 1

MODEL = Transfer()

class Con:
    def __init__(self, path):
        self.con = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
        self.lock = asyncio.Lock()
    async def do(self, text):
        return await asyncio.to_thread(lambda: self.con.execute(text).fetchall())
    def close(self):
        self.con.close()

async def open(path):
    con = Con(path)
    await con.do("CREATE TABLE IF NOT EXISTS a (id INTEGER PRIMARY KEY, v)")
    await con.do("INSERT OR IGNORE INTO a VALUES (1, 5), (2, 5)")
    return con

def observe(path):
    return tuple(v for v, in sqlite3.connect(path).execute("SELECT v FROM a ORDER BY id"))

FIRST = "UPDATE a SET v = v - 1 WHERE id = 1 RETURNING v"
SECOND = "UPDATE a SET v = v + 1 WHERE id = 2"
"""
MOVE = """
async def move(con):
    async with {lock}:
        try:
            await con.do("BEGIN IMMEDIATE")
            (left,), = await con.do(FIRST)
            await con.do(SECOND)
            await con.do("COMMIT")
        except {caught}:
            await {rollback}
            raise
    return left
"""
WAITS = "con.task = asyncio.ensure_future(asyncio.Event().wait())"
ROLLBACK = 'asyncio.shield(con.do("ROLLBACK"))'
RIGHT = {"lock": "con.lock", "caught": "BaseException", "rollback": ROLLBACK}
TRIES_AGAIN = """
async def move(con):
    while True:
        try:
            await con.do("BEGIN IMMEDIATE")
            break
        except sqlite3.OperationalError:
            await asyncio.sleep(0.05)
    try:
        (left,), = await con.do(FIRST)
        await con.do(SECOND)
        await con.do("COMMIT")
    except BaseException:
        await con.do("ROLLBACK")
        raise
    return left

SHARED = False
"""
IN_A_THREAD = """
async def move(con):
    return await asyncio.to_thread(_move, con.con)

def _move(con):
    (v,), = con.execute("SELECT v FROM a WHERE id = 1")
    con.execute("BEGIN IMMEDIATE")
    con.execute("UPDATE a SET v = ? WHERE id = 1", (v - 1,))
    con.execute(SECOND)
    con.execute("COMMIT")
    return v - 1
"""
POOL = """
import psycopg

class Pool:
    def __init__(self, url):
        self.url, self.free, self.used = url, [], []

async def _do(pool, text):
    con = pool.free.pop() if pool.free else await psycopg.AsyncConnection.connect(pool.url, autocommit=True)
    pool.used.append(con)
    try:
        cursor = await con.execute(text)
        rows = await cursor.fetchall() if cursor.description else None
    except {caught}:
        await con.close()
        raise
    pool.free.append(con)
    return rows

async def open(url):
    pool = Pool(url)
    await _do(pool, "CREATE TABLE IF NOT EXISTS a (v int)")
    return pool

async def close(pool):
    for con in pool.free:
        await con.close()

async def add(pool, v: int):
    await _do(pool, f"INSERT INTO a VALUES ({{v}})")

async def rows(pool):
    return await _do(pool, "SELECT v FROM a ORDER BY v")
"""
TWO_COMMITS = """
async def move(con):
    (left,), = await con.do(FIRST)
    await con.do(SECOND)
    return left
"""


def judged(tmp_path: Path, text: str, technique: str, part: str = "short") -> Result:
    (tmp_path / "system.py").write_text(text)
    with Runner(tmp_path / "system.py") as runner:
        return runner.run(Check(technique, part, seed=1))


def printed(result: Result, folder: Path) -> str:
    """What the program prints that shows the failure, and how it ends."""
    command = [sys.executable, "-c", "\n".join(alone(result.program))]
    ran = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=60, check=False)  # noqa: S603
    return ran.stdout + ran.stderr


@pytest.mark.parametrize("technique", ["cancel", "interleave", "blocked", "kill", "crowd"])
def test_a_right_one_is_right(technique: str, tmp_path: Path) -> None:
    result = judged(tmp_path, TRANSFER + MOVE.format(**RIGHT), technique, "1" if technique == "crowd" else "short")
    assert (result.verdict, result.headline) == ("right", "")
    assert sum(result.did.values())


@pytest.mark.parametrize("technique", ["interleave", "blocked", "kill", "crowd", "syscalls", "power_cut"])
def test_a_right_one_may_be_cancelled_meanwhile(technique: str, tmp_path: Path) -> None:
    result = judged(tmp_path, TRANSFER + MOVE.format(**RIGHT), technique, "tasks cancelled")
    assert (result.verdict, result.did["tasks cancelled"] >= 4) == ("right", True)


@pytest.mark.parametrize("technique", ["interleave", "blocked"])
def test_one_that_tries_again_until_it_may_is_right(technique: str, tmp_path: Path) -> None:
    assert judged(tmp_path, TRANSFER + TRIES_AGAIN, technique).headline == ""


@pytest.mark.parametrize(
    ("wrong", "shown"),
    [
        ({"caught": "Exception"}, "database is locked"),
        ({"rollback": 'asyncio.sleep(0); await con.do("ROLLBACK")'}, "database is locked"),  # if cancelled twice
        ({"rollback": f"{ROLLBACK}; {WAITS}"}, "<Task pending"),
        ({"rollback": f"{ROLLBACK}; threading.Thread(target=threading.Event().wait, daemon=True).start()"}, "(wait)"),
    ],
)
def test_what_a_cancelled_task_leaves_is_found(wrong: dict[str, str], shown: str, tmp_path: Path) -> None:
    result = judged(tmp_path, TRANSFER + MOVE.format(**RIGHT | wrong), "cancel")
    assert result.verdict == "wrong"
    assert any(line.strip().startswith("await cancelled(call, ") for line in result.program)
    assert shown in printed(result, tmp_path)


@pytest.mark.parametrize(
    "leaves",
    [
        {"rollback": f"{ROLLBACK}; con.task = asyncio.ensure_future(asyncio.sleep(0.1))"},  # it ends by itself
        {"lock": f"con.lock:\n        {WAITS}\n    async with con.lock"},
    ],
)
def test_what_ends_or_is_always_left_is_right(leaves: dict[str, str], tmp_path: Path) -> None:
    assert judged(tmp_path, TRANSFER + MOVE.format(**RIGHT | leaves), "cancel").headline == ""


def test_a_task_that_nobody_holds_is_left_all_the_same(tmp_path: Path) -> None:
    lost = f"{ROLLBACK}; asyncio.ensure_future(asyncio.Event().wait()).get_loop().call_later(0.2, gc.collect)"
    result = judged(tmp_path, "import gc" + TRANSFER + MOVE.format(**RIGHT | {"rollback": lost}), "cancel")
    assert result.headline == "when all is closed, a task is left"


def test_a_task_that_swallows_its_cancellation_is_counted(tmp_path: Path) -> None:
    swallows = "(con):\n    with suppress(asyncio.CancelledError): await asyncio.sleep(0)\n    return _move(con.con)\n"
    text = f"{TRANSFER}{IN_A_THREAD}from contextlib import suppress\nasync def move{swallows}"
    result = judged(tmp_path, text, "cancel")
    assert (result.verdict, result.did["swallowed the cancellation"] >= 2) == ("right", True)
    assert not judged(tmp_path, TRANSFER + MOVE.format(**RIGHT), "cancel").did["swallowed the cancellation"]


def test_a_clean_up_with_anyio_is_shielded(tmp_path: Path) -> None:
    back = "async def back(con):\n    await anyio.sleep(0)\n    await con.do('ROLLBACK')\n"
    text = TRANSFER.replace("import asyncio", "import anyio, asyncio") + back
    wrong = text + MOVE.format(**RIGHT | {"rollback": "back(con)"})
    assert "database is locked" in printed(judged(tmp_path, wrong, "cancel"), tmp_path)
    right = wrong.replace("await back", "with anyio.CancelScope(shield=True): await back")
    assert judged(tmp_path, right, "cancel").verdict == "right"


def test_a_session_that_is_left_on_the_server_is_found(tmp_path: Path) -> None:
    assert judged(tmp_path, POOL.format(caught="BaseException"), "cancel").headline == ""
    assert "a session is left on the server" in judged(tmp_path, POOL.format(caught="Exception"), "cancel").headline


def test_tasks_that_share_a_handle_are_kept_apart(tmp_path: Path) -> None:
    text = TRANSFER + MOVE.format(**RIGHT | {"lock": "asyncio.Lock()"})
    result = judged(tmp_path, text, "interleave")
    assert "SHARED = False" in result.headline
    assert "cannot start a transaction within a transaction" in printed(result, tmp_path)
    assert judged(tmp_path, text + "SHARED = False\n", "interleave").verdict == "right"


@pytest.mark.parametrize(
    ("technique", "text", "shown"), [("interleave", IN_A_THREAD, "4\n4\n"), ("kill", TWO_COMMITS, "(4, 5)\n")]
)
def test_statements_in_threads_are_places(technique: str, text: str, shown: str, tmp_path: Path) -> None:
    result = judged(tmp_path, TRANSFER + text, technique)
    assert result.verdict == "wrong"
    assert printed(result, tmp_path) == shown


def test_it_needs_no_model(tmp_path: Path) -> None:
    text = TRANSFER.replace("MODEL = Transfer()", "").replace("def observe", "def _observe")
    look = "\nasync def look(con):\n    return await con.do('SELECT v FROM a ORDER BY id')\n"
    assert judged(tmp_path, text + look + MOVE.format(**RIGHT), "cancel").verdict == "right"
    assert judged(tmp_path, text + look + MOVE.format(**RIGHT | {"caught": "Exception"}), "cancel").verdict == "wrong"


@pytest.mark.parametrize(
    ("old", "new", "told"),
    [
        ("def open(path):", "def open(path):\n    return Con(path).do('')\nasync def _(path):", "awaited there"),
        ("MODEL = Transfer()", "MODEL = Transfer()\nFORKS = True", "FORKS is for files without coroutines"),
        ("return left", "return con.do('SELECT 1')", "move returns something that must be awaited"),
        ("async def move(con):", "def move(con):\n    asyncio.get_running_loop()\nasync def _move(con):", "event loop"),
    ],
)
def test_a_mistake_is_told_in_a_line(old: str, new: str, told: str, tmp_path: Path) -> None:
    text = (TRANSFER + MOVE.format(**RIGHT)).replace(old, new)
    with pytest.raises(ConfigError, match=told):  # it may be told before the first check
        raise ConfigError(judged(tmp_path, text, "kill").headline)


def test_an_open_that_raises_is_told(tmp_path: Path) -> None:
    result = judged(tmp_path, TRANSFER.replace(" IF NOT EXISTS", "") + MOVE.format(**RIGHT), "cancel")
    assert result.verdict == "wrong"
    assert result.headline.startswith("open('queue.db') raises OperationalError: table a already exists (")
