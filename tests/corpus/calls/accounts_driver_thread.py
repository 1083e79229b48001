"""The statements of a driver thread belong to the coroutine that awaits them."""

# /// expect
# ["cancel[short]"]
# seed = 1
# kind = "partial-write"
# at = 'await _run(handle, handle["con"].executescript, "UPDATE t SET a = a - 1")'
# message = "move() leaves a partial write if its task is cancelled"
# timeline = ["A: UPDATE t SET a = a - 1", "A: task cancelled"]
# ///

import asyncio, sqlite3
from concurrent.futures import ThreadPoolExecutor
from functools import partial

def _run(handle, function, *arguments):
    return asyncio.get_running_loop().run_in_executor(handle["thread"], function, *arguments)

async def open(path):
    handle = {"thread": ThreadPoolExecutor(1)}
    handle["con"] = await _run(handle, partial(sqlite3.connect, path, isolation_level=None))
    await _run(handle, handle["con"].execute, "CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return handle

async def close(handle):
    await _run(handle, handle["con"].close)
    handle["thread"].shutdown()

async def both(handle):
    return await _run(handle, lambda: handle["con"].execute("SELECT a, b FROM t").fetchone())

async def move(handle):
    await _run(handle, handle["con"].executescript, "UPDATE t SET a = a - 1")
    await _run(handle, handle["con"].executescript, "UPDATE t SET b = b + 1")
