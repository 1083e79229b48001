"""Names that are derived from the time do not collide."""

# /// expect
# ["interleave[alert]"]
# seed = 1
# effort = 0.1
# ///

import asyncio, sqlite3, time

async def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS alerts (time PRIMARY KEY)")
    return con, asyncio.Lock()

async def alert(handle):
    con, lock = handle
    async with lock:
        await asyncio.sleep(0)
        con.execute("INSERT OR IGNORE INTO alerts VALUES (?)", (time.time(),))

async def count(handle):
    return handle[0].execute("SELECT count(*) FROM alerts").fetchone()
