"""A swallowed cancellation is counted."""

# /// expect
# ["cancel[short]"]
# seed = 1
# counts = { "swallowed the cancellation" = 2 }
# ///

import asyncio, contextlib, sqlite3
from tests.corpus.libraries.transfer import MODEL, observe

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

def read_then_write(con):
    (v,), = con.execute("SELECT v FROM a WHERE id = 1")
    con.execute("BEGIN IMMEDIATE")
    con.execute("UPDATE a SET v = ? WHERE id = 1", (v - 1,))
    con.execute(CREDIT)
    con.execute("COMMIT")
    return v - 1

async def move(con):
    with contextlib.suppress(asyncio.CancelledError):
        await asyncio.sleep(0)
    return read_then_write(con.con)
