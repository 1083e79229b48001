"""For each technique and each driver, the standalone reproducer of a finding runs and shows the bug."""

import os
import re
import subprocess
import sys

import psycopg
import pytest

from fencepost.gate.reproducer.standalone import standalone
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner, Status
from fencepost.storage.guard.environment import variables_for
from fencepost.storage.postgres.own_server import OwnPostgresServer
from fencepost.storage.postgres.storage import REPRODUCER_DATABASE
from fencepost.storage.redis.own_server import OwnRedisServer
from fencepost.storage.redis.storage import REPRODUCER_PORT
from fencepost.storage.resources import Resources

# A counter that must always be even.
MODEL = """
import asyncio
from fencepost import Call, Model

class Pairs(Model):
    empty = 0
    def actions(self, state):
        return [Call("add")] if state < 8 else []
    def add(self, state):
        return state + 2, None

MODEL = Pairs()
SHARED = False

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
async def _connect(path): return sqlite3.connect(path, timeout=0.1, isolation_level=None, check_same_thread=False)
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
# Versions of add, each with one bug.

# Not atomic: the counter is odd between the two writes.
IN_STEPS = """
async def add(q):
    v = await _read(q)
    await _write(q, v + 1)
    await _write(q, v + 2)
"""
# Restores a stale value after a cancellation.
UNDOES_WHEN_CANCELLED = """
async def add(q):
    v = await _read(q)
    try:
        await _do(q, "UPDATE a SET v = v + 2")
    except asyncio.CancelledError:
        await _write(q, v)
        raise
"""
# The cleanup after a cancellation is not atomic.
CLEANS_UP_IN_STEPS = """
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
# Only a second cancellation leads to the cleanup that is not atomic.
CLEANS_UP_IF_CANCELLED_TWICE = CLEANS_UP_IN_STEPS.replace(
    "await asyncio.shield(_there_and_back(q))",
    "try: await asyncio.sleep(0)\n        except asyncio.CancelledError: await _there_and_back(q)",
)
# Each cancellation leaks one of the two slots of a handle.
LEAKS_SLOTS = """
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
# Writes a stale value after sleeping, which it does only while another call is in progress.
SLEEPS_WHEN_BUSY = """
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
# After a wait for the row lock, PostgreSQL does not evaluate the subquery again.
READS_IN_A_SUBQUERY = """
def add(q):
    {transaction}:
        q.execute("UPDATE a SET v = (SELECT v + 2 FROM a)")
"""
WAITS_FOR_A_THREAD = """
import time
async def add(q):
    await asyncio.to_thread(time.sleep, 0.01)
    await q.incrby('v', 2)
"""


def without_await(source):
    return re.sub(r"async |await |Async|\.asyncio", "", source)


@pytest.fixture
def runner_for(tmp_path):
    """Return a function that saves source code as a check file, and returns a runner for it."""

    def make(source):
        path = tmp_path / "mine.py"
        path.write_text(source)
        return Runner(path)

    return make


@pytest.fixture(scope="module")
def assert_reproduces(tmp_path_factory):
    """Return a function that runs the reproducer of a result on empty servers, and expects the check's wrong value."""

    def empty_servers():
        redis.admin.execute("FLUSHALL")
        with psycopg.connect(postgres.url.text, autocommit=True) as connection:
            connection.execute(f"DROP DATABASE IF EXISTS {REPRODUCER_DATABASE} WITH (FORCE)")
            connection.execute(f"CREATE DATABASE {REPRODUCER_DATABASE}")

    def check(result):
        assert result.status is Status.FAILED, result
        assert result.finding.reproduction is Reproduction.CONFIRMED, result.finding.reproduction_detail
        empty_servers()
        source = "\n".join(standalone(result.finding.self_checking)).replace(str(REPRODUCER_PORT), str(redis.url.port))
        assert not re.search(r'(from|import) fencepost|(?<!")\bfencepost\.', source)
        process = subprocess.run(
            [sys.executable, "-I", "-"],
            input=source,  # with the PostgreSQL proxy, it is too long for an argument
            env=os.environ | variables_for(postgres.url) | {"TMPDIR": str(tmp_path_factory.mktemp("reproducer"))},
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
        wrong_value = result.finding.diagnostic.difference.actual
        details = "\n".join([*result.reproducer, process.stderr])
        assert process.returncode == 1, details
        assert process.stdout.removesuffix("This run showed the bug.\n").split()[-1:] == [wrong_value], details

    with Resources() as resources:
        postgres = OwnPostgresServer(resources)
        redis = OwnRedisServer(tmp_path_factory.mktemp("redis"), resources, password="")
        yield check


@pytest.mark.slow
@pytest.mark.parametrize(
    ("driver", "is_async"),
    [("sqlite", True), ("psycopg", True), ("asyncpg", True), ("redis", True), ("psycopg", False)],
)
def test_each_technique_reproduces_a_write_that_is_not_atomic(driver, is_async, runner_for, assert_reproduces):
    source = MODEL + DRIVERS[driver] + IN_STEPS
    techniques = ["kill", "interleave", "blocked", "cancel" if is_async else "interrupt"]
    if driver != "sqlite":
        techniques.append("server")
    with runner_for(source if is_async else without_await(source)) as runner:
        for technique in techniques:
            assert_reproduces(runner.run(Check(technique, "short", seed=1)))


@pytest.mark.slow
def test_a_race_that_a_crowd_finds_at_random_is_reproduced_deterministically(runner_for, assert_reproduces):
    with runner_for(without_await(MODEL + DRIVERS["redis"] + IN_STEPS)) as runner:
        assert_reproduces(runner.run(Check("crowd", "1", seed=1, effort=5)))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("technique", "driver"),
    [("interleave", "sqlite"), ("blocked", "sqlite"), ("kill", "sqlite"), ("server", "asyncpg")],
)
def test_a_bug_that_needs_a_cancellation_and_another_fault_is_reproduced(
    technique, driver, runner_for, assert_reproduces
):
    bug = UNDOES_WHEN_CANCELLED if technique == "interleave" else CLEANS_UP_IN_STEPS
    with runner_for(MODEL + DRIVERS[driver] + bug) as runner:
        assert runner.run(Check(technique, "short", seed=1)).message == ""
        assert runner.run(Check("cancel", "short", seed=1)).message == ""
        assert Check(technique, "tasks cancelled") in runner.checks
        assert_reproduces(runner.run(Check(technique, "tasks cancelled", seed=1)))


@pytest.mark.slow
def test_a_bug_that_needs_two_cancellations_and_a_kill_is_reproduced(runner_for, assert_reproduces):
    with runner_for(MODEL + DRIVERS["sqlite"] + CLEANS_UP_IF_CANCELLED_TWICE) as runner:
        result = runner.run(Check("kill", "tasks cancelled", seed=1))
        assert_reproduces(result)
    assert "await cancelled(cancelled_add, 2, 3)" in map(str.strip, result.reproducer)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("technique", "part", "cancellation"),
    [("syscalls", "short", "await cancelled(cancelled_add, 2"), ("power_cut", "1", "which is cancelled")],
)
def test_the_reproducer_of_a_disk_fault_includes_the_cancellation(technique, part, cancellation, runner_for):
    with runner_for(MODEL + DRIVERS["sqlite"] + CLEANS_UP_IN_STEPS) as runner:
        assert runner.run(Check(technique, part, seed=1, effort=0.2)).message == ""
        result = runner.run(Check(technique, "tasks cancelled", seed=1, effort=8))
    assert result.finding.diagnostic.difference.actual in ("3", "5", "7")  # 3, and up to two more calls
    assert any(cancellation in line for line in result.reproducer)


@pytest.mark.slow
def test_a_bug_that_needs_many_cancellations_on_one_handle_is_reproduced(runner_for, assert_reproduces):
    large_model = MODEL.replace("state < 8", "state < 200")
    with runner_for(large_model + DRIVERS["sqlite"] + LEAKS_SLOTS) as runner:
        assert runner.run(Check("cancel", "short", seed=1)).message == ""
        assert_reproduces(runner.run(Check("crowd", "tasks cancelled", seed=1, effort=0.6)))


@pytest.mark.slow
def test_a_race_with_two_preemptions_is_reproduced(runner_for, assert_reproduces):
    with runner_for(without_await(MODEL + DRIVERS["redis"]) + SLEEPS_WHEN_BUSY) as runner:
        result = runner.run(Check("interleave", "short", seed=1))
        assert_reproduces(result)
    assert len([line for line in result.reproducer if line.strip().startswith("(process_")]) == 4


@pytest.mark.slow
@pytest.mark.parametrize("transaction", ["with q.transaction()", "if True"])
def test_a_race_that_needs_a_lock_wait_in_the_server_is_reproduced(transaction, runner_for, assert_reproduces):
    source = without_await(MODEL + DRIVERS["psycopg"]) + READS_IN_A_SUBQUERY.format(transaction=transaction)
    with runner_for(source) as runner:
        result = runner.run(Check("interleave", "short", seed=1))
        assert_reproduces(result)
    assert any(line.endswith("# it has to wait for a lock before that") for line in result.reproducer)


@pytest.mark.slow
def test_a_task_on_redis_may_wait_for_a_thread(runner_for):
    with runner_for(MODEL + DRIVERS["redis"] + WAITS_FOR_A_THREAD) as runner:
        result = runner.run(Check("kill", "short", seed=1, patience_s=5))
    assert result.status is Status.PASSED
    assert result.message == ""
