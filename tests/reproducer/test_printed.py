"""The program of a finding runs without Fencepost and shows the fault: for each technique, on each driver."""

import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import psycopg
import pytest

from fencepost.guard.environment import variables_for
from fencepost.reproducer.render import alone
from fencepost.runner import Check, Result, Runner
from fencepost.storage import postgres_server, redis_server

MODEL = """
import asyncio
from fencepost import Call, Model

class Pairs(Model):
    empty = 0
    def actions(self, state):
        return [Call("add")] * (state < 8)
    def add(self, state):
        return state + 2, None

MODEL, SHARED = Pairs(), False

async def observe(path):
    q = await open(path)
    try:
        return await _read(q)
    finally:
        await close(q)
"""
SQL = """
async def open(path):
    q = await _connect(path)
    await _do(q, "CREATE TABLE IF NOT EXISTS a AS SELECT 0 AS v")
    return q
async def close(q): await q.close()
async def _read(q): return (await _do(q, "SELECT v FROM a"))[0][0]
async def _write(q, v): await _do(q, f"UPDATE a SET v = {v}")
"""
DRIVERS = {
    "sqlite": SQL.replace("await q.close", "q.close")
    + """import sqlite3
async def _connect(path): return sqlite3.connect(path, 0.1, isolation_level=None, check_same_thread=False)
async def _do(q, text): return await asyncio.to_thread(lambda: q.execute(text).fetchall())
""",
    "psycopg": f"""import psycopg{SQL}
async def _connect(url): return await psycopg.AsyncConnection.connect(url, autocommit=True)
async def _do(q, text): return (cursor := await q.execute(text)).description and await cursor.fetchall()
""",
    "asyncpg": f"""import asyncpg{SQL}
async def _connect(url): return await asyncpg.connect(url)
async def _do(q, text): return await q.fetch(text)
""",
    "redis": """import redis.asyncio
async def open(url): return redis.asyncio.from_url(url)
async def close(q): await q.connection_pool.disconnect()
async def _read(q): return int(await q.get("v") or 0)
async def _write(q, v): await q.set("v", v)
""",
}
IN_STEPS = """
async def add(q):
    v = await _read(q)
    await _write(q, v + 1)
    await _write(q, v + 2)
"""
TAKES_BACK = """
async def add(q):
    v = await _read(q)
    try:
        await _do(q, "UPDATE a SET v = v + 2")
    except asyncio.CancelledError:
        await _write(q, v)
        raise
"""
CLEANS_UP = """
async def add(q):
    try:
        await _do(q, "UPDATE a SET v = v + 2")
    except asyncio.CancelledError:
        await asyncio.shield(_there_and_back(q))
        raise
async def _there_and_back(q):
    await _do(q, "UPDATE a SET v = v + 1")
    await _do(q, "UPDATE a SET v = v - 1")
"""
IF_TWICE = CLEANS_UP.replace(
    "await asyncio.shield(_there_and_back(q))",
    "try: await asyncio.sleep(0)\n        except asyncio.CancelledError: await _there_and_back(q)",
)
LOSES_SLOTS = """
LOST = []
async def add(q):
    if LOST.count(q) < 2:
        LOST.append(q)
        try:
            await _do(q, "UPDATE a SET v = v + 2")
        except Exception:
            LOST.remove(q)
            raise
        LOST.remove(q)
    else:
        await _write(q, 999)
"""
SLEEPS = """
import time
def add(q):
    v = _read(q)
    if q.exists("busy"):
        time.sleep(0.001)
        q.set("v", v + 2)
    else:
        q.set("busy", 1)
        q.pipeline().incrby("v", 2).delete("busy").execute()
"""
Shows = Callable[[Result], None]


def without_await(text: str) -> str:
    return re.sub(r"async |await |Async|\.asyncio", "", text)


@pytest.fixture(scope="module")
def shows(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shows]:
    """Runs the program on empty servers: it must print the wrong value that the check has seen."""

    def run(result: Result) -> None:
        assert result.verdict == "wrong", result
        redis.con.ask(["FLUSHALL"])
        with psycopg.connect(postgres.url, autocommit=True) as con:
            con.execute("DROP DATABASE IF EXISTS queue WITH (FORCE)")
            con.execute("CREATE DATABASE queue")
        text = "\n".join(alone(result.program)).replace("6379", str(redis.port))
        assert "fencepost" not in text
        command, folder = [sys.executable, "-I", "-c", text], tmp_path_factory.mktemp("program")
        there = os.environ | variables_for(postgres.address)
        ran = subprocess.run(command, cwd=folder, env=there, capture_output=True, text=True, timeout=60, check=False)  # noqa: S603
        (seen,) = re.findall(r"there is (\d+), must be", result.headline)
        assert (ran.stdout.split()[-1:], ran.returncode) == ([seen], 0), "\n".join([*result.program, ran.stderr])

    with ExitStack() as stack:
        postgres, redis = postgres_server.Server(stack), redis_server.Server(tmp_path_factory.mktemp("redis"))
        stack.callback(redis.die)
        yield run


@pytest.mark.parametrize("driver", [*DRIVERS, "psycopg without await"])
def test_a_change_in_steps(driver: str, tmp_path: Path, shows: Shows) -> None:
    text = MODEL + DRIVERS[driver.partition(" ")[0]] + IN_STEPS
    (tmp_path / "mine.py").write_text(text if driver in DRIVERS else without_await(text))
    techniques = ["kill", "interleave", "blocked", "cancel" if driver in DRIVERS else "interrupt"]
    with Runner(tmp_path / "mine.py") as runner:
        for technique in techniques + ["server"] * (driver != "sqlite"):
            shows(runner.run(Check(technique, "short", seed=1)))


def test_what_a_crowd_finds_by_luck_is_shown_without_it(tmp_path: Path, shows: Shows) -> None:
    (tmp_path / "mine.py").write_text(without_await(MODEL + DRIVERS["redis"] + IN_STEPS))
    with Runner(tmp_path / "mine.py") as runner:
        shows(runner.run(Check("crowd", "1", seed=1, effort=5)))


@pytest.mark.parametrize(
    ("technique", "driver"),
    [("interleave", "sqlite"), ("blocked", "sqlite"), ("kill", "sqlite"), ("server", "asyncpg")],
)
def test_a_fault_that_needs_a_cancellation_and_something_else(
    technique: str, driver: str, tmp_path: Path, shows: Shows
) -> None:
    (tmp_path / "mine.py").write_text(
        MODEL + DRIVERS[driver] + (TAKES_BACK if technique == "interleave" else CLEANS_UP)
    )
    with Runner(tmp_path / "mine.py") as runner:
        assert [runner.run(Check(name, "short", seed=1)).headline for name in (technique, "cancel")] == ["", ""]
        assert Check(technique, "tasks cancelled") in runner.checks
        shows(runner.run(Check(technique, "tasks cancelled", seed=1)))


def test_a_fault_that_needs_two_cancellations_and_a_kill(tmp_path: Path, shows: Shows) -> None:
    (tmp_path / "mine.py").write_text(MODEL + DRIVERS["sqlite"] + IF_TWICE)
    with Runner(tmp_path / "mine.py") as runner:
        shows(result := runner.run(Check("kill", "tasks cancelled", seed=1)))
    assert "await cancelled(task, 2, 3)" in map(str.strip, result.program)


@pytest.mark.parametrize(("technique", "part"), [("syscalls", "short"), ("power_cut", "1")])
def test_a_fault_that_needs_a_cancellation_and_the_disk(technique: str, part: str, tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(MODEL + DRIVERS["sqlite"] + CLEANS_UP)
    with Runner(tmp_path / "mine.py") as runner:
        assert runner.run(Check(technique, part, seed=1, effort=0.2)).headline == ""
        result = runner.run(Check(technique, "tasks cancelled", seed=1, effort=8))
    assert re.search(r"there is [357], must be", result.headline), result  # 3, and up to two more calls
    assert any("await cancelled(task, 2" in line for line in result.program)


def test_a_crowd_cancels_many_tasks_of_one_handle(tmp_path: Path, shows: Shows) -> None:
    (tmp_path / "mine.py").write_text(re.sub(r"state < \d+", "state < 200", MODEL) + DRIVERS["sqlite"] + LOSES_SLOTS)
    with Runner(tmp_path / "mine.py") as runner:
        assert runner.run(Check("cancel", "short", seed=1)).headline == ""
        shows(runner.run(Check("crowd", "tasks cancelled", seed=1, effort=0.6)))


def test_a_rival_stands_still_where_it_sleeps(tmp_path: Path, shows: Shows) -> None:
    (tmp_path / "mine.py").write_text(without_await(MODEL + DRIVERS["redis"]) + SLEEPS)
    with Runner(tmp_path / "mine.py") as runner:
        shows(result := runner.run(Check("interleave", "short", seed=1)))
    assert "both_halfway(call, 4, other, 0)" in result.program


def test_a_task_on_redis_may_wait_for_a_thread(tmp_path: Path) -> None:
    waits = "async def add(q):\n    await asyncio.to_thread(time.sleep, 0.01)\n    await q.incrby('v', 2)\n"
    (tmp_path / "mine.py").write_text(f"import time\n{MODEL}{DRIVERS['redis']}{waits}")
    with Runner(tmp_path / "mine.py") as runner:
        result = runner.run(Check("kill", "short", seed=1, patience_s=5))
    assert (result.verdict, result.headline) == ("right", "")
