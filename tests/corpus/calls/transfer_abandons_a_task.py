"""A task that the garbage collector could take is a leak."""

# /// expect
# ["cancel[short]"]
# seed = 1
# kind = "resource-leak"
# at = "return await asyncio.to_thread(lambda: self.con.execute(text).fetchall())"
# message = "move() leaks a task if its task is cancelled"
# ///

import asyncio, gc, sqlite3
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

def abandon_a_task():
    asyncio.ensure_future(asyncio.Event().wait())
    asyncio.get_running_loop().call_later(0.2, gc.collect)

async def move(con):
    async with con.lock:
        try:
            await con.do("BEGIN IMMEDIATE")
            (left,), = await con.do(DEBIT)
            await con.do(CREDIT)
            await con.do("COMMIT")
        except BaseException:
            await asyncio.shield(con.do("ROLLBACK")); abandon_a_task()
            raise
    return left
