"""A coroutine may await a thread that takes a lock of the process."""

# /// expect
# ["interleave[short]"]
# seed = 1
# effort = 0.1
# patience_s = 5
# ///

import asyncio, contextlib, sqlite3, threading

_lock = threading.Lock()

def _run(path, statement):
    with _lock, contextlib.closing(sqlite3.connect(path, isolation_level=None)) as con:
        con.execute("CREATE TABLE IF NOT EXISTS t (n)")
        return con.execute(statement).fetchall()

SHARED = False

async def open(path): return path
async def add(path): await asyncio.to_thread(_run, path, "INSERT INTO t VALUES (1)")
async def count(path): return await asyncio.to_thread(_run, path, "SELECT count(*) FROM t")
