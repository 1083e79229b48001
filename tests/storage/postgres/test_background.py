"""Fencepost does not wait for a background task, which cannot go on between two calls."""

import pytest

from fencepost.gate.runner import Check, Status
from tests.check_files import run_check, write_check_file

pytestmark = pytest.mark.slow

COUNTER = """
import types
import psycopg
from fencepost import Call, Model

class Count(Model):
    empty = 0
    def actions(self, state): return [Call("add")] if state < 2 else []
    def add(self, state): return state + 1, state + 1
MODEL = Count()

async def open(url):
    connection = await psycopg.AsyncConnection.connect(url, autocommit=True)
    await connection.execute("CREATE TABLE IF NOT EXISTS t (n int)")
    return types.SimpleNamespace(url=url, connection=connection, others=[])

async def close(handle):
    for connection in [handle.connection, *handle.others]:
        await connection.close()

async def add(handle):
    cursor = await handle.connection.execute("INSERT INTO t SELECT count(*) + 1 FROM t RETURNING n")
    await _leave_unfinished(handle)
    return (await cursor.fetchone())[0]

def observe(url):
    with psycopg.connect(url) as connection:
        return connection.execute("SELECT count(*) FROM t").fetchone()[0]

async def _leave_unfinished(handle):  # as a task does if its event loop stops at this moment
    handle.others.append(await psycopg.AsyncConnection.connect(handle.url))
    await handle.others[-1].execute("SELECT 1")
"""


def test_an_unfinished_transaction_does_not_hold_up_a_check(tmp_path):
    result = run_check(write_check_file(tmp_path, COUNTER), Check("blocked", "short", seed=1, limit_s=10))
    assert (result.status, result.message) == (Status.PASSED, "")
