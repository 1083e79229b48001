"""The lock timeout of a cancelled call does not outlast the reader."""

# /// expect
# ["blocked[tasks cancelled]"]
# seed = 1
# kind = "acknowledged-write-lost"
# at = 'await con.do("COMMIT")'
# reproduction = "not_shown"
# reproducer = "while_read("
# ///

import asyncio, contextlib, sqlite3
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
    await con.do("PRAGMA busy_timeout = 60000")
    try:
        await con.do("BEGIN IMMEDIATE")
        (left,), = await con.do(DEBIT)
        await con.do(CREDIT)
        with contextlib.suppress(sqlite3.OperationalError):
            await con.do("COMMIT")
    except BaseException:
        await asyncio.shield(con.do("ROLLBACK"))
        raise
    return left
