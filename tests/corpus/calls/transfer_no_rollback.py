"""What a cancelled task leaves behind is found."""

# /// expect
# ["cancel[short]"]
# seed = 1
# kind = "lock-not-released"
# at = "return await asyncio.to_thread(lambda: self.con.execute(text).fetchall())"
# reproducer = "await cancelled(call_move, "
# raises = "database is locked"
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

async def move(con):
    async with con.lock:
        try:
            await con.do("BEGIN IMMEDIATE")
            (left,), = await con.do(DEBIT)
            await con.do(CREDIT)
            await con.do("COMMIT")
        except Exception:
            await asyncio.shield(con.do("ROLLBACK"))
            raise
    return left
