"""A coroutine may retry until it has the lock."""

# /// expect
# ["interleave[short]"]
# seed = 1
#
# ["blocked[short]"]
# seed = 1
# ///

import asyncio, sqlite3
from tests.corpus.libraries.transfer import MODEL, observe

DEBIT = "UPDATE a SET v = v - 1 WHERE id = 1 RETURNING v"
CREDIT = "UPDATE a SET v = v + 1 WHERE id = 2"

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

SHARED = False

async def move(con):
    while True:
        try:
            await con.do("BEGIN IMMEDIATE")
            break
        except sqlite3.OperationalError:
            await asyncio.sleep(0.05)
    try:
        (left,), = await con.do(DEBIT)
        await con.do(CREDIT)
        await con.do("COMMIT")
    except BaseException:
        await con.do("ROLLBACK")
        raise
    return left
