"""An open that fails on an existing storage is a violation."""

# /// expect
# ["cancel[short]"]
# seed = 1
# kind = "wrong-result"
# at = "return await asyncio.to_thread(lambda: self.con.execute(text).fetchall())"
# reproduction = "not_shown"
# inconclusive = true  # a limit: the reproducer lacks the first open, which has created the table
# notes = "open() raised OperationalError: table a already exists"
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
    await con.do("CREATE TABLE a (id INTEGER PRIMARY KEY, v)")
    await con.do("INSERT OR IGNORE INTO a VALUES (1, 5), (2, 5)")
    return con

async def move(con):
    async with con.lock:
        try:
            await con.do("BEGIN IMMEDIATE")
            (left,), = await con.do(DEBIT)
            await con.do(CREDIT)
            await con.do("COMMIT")
        except BaseException:
            await asyncio.shield(con.do("ROLLBACK"))
            raise
    return left
