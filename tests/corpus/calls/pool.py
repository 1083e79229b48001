"""A pool that closes the connection of a cancelled task passes."""

# /// expect
# ["cancel[short]"]
# seed = 1
# ///

import psycopg

class Pool:
    def __init__(self, url):
        self.url = url
        self.free = []
        self.used = []  # keeps a lost connection from being collected

async def _execute(pool, text):
    con = pool.free.pop() if pool.free else await psycopg.AsyncConnection.connect(pool.url, autocommit=True)
    pool.used.append(con)
    try:
        cursor = await con.execute(text)
        rows = await cursor.fetchall() if cursor.description else None
    except BaseException:
        await con.close()
        raise
    pool.free.append(con)
    return rows

async def open(url):
    pool = Pool(url)
    await _execute(pool, "CREATE TABLE IF NOT EXISTS a (v int)")
    return pool

async def close(pool):
    for con in pool.free:
        await con.close()

async def add(pool, v: int):
    await _execute(pool, f"INSERT INTO a VALUES ({v})")

async def rows(pool):
    return await _execute(pool, "SELECT v FROM a ORDER BY v")
