"""A check file with coroutines, in pieces. Its operation ``move`` transfers one unit between two accounts."""

MODEL = """
from fencepost import Call, Model

class Transfer(Model):
    empty = (5, 5)

    def actions(self, state):
        if state[0] > 2:
            yield Call("move")

    def move(self, state):
        return (state[0] - 1, state[1] + 1), state[0] - 1

MODEL = Transfer()

def observe(path):
    return tuple(v for v, in sqlite3.connect(path).execute("SELECT v FROM a ORDER BY id"))
"""

ACCOUNTS = """
import asyncio, sqlite3, threading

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
"""

TRANSFER = MODEL + ACCOUNTS
"""Everything but ``move``."""

ROLLBACK = 'await asyncio.shield(con.do("ROLLBACK"))'

READ_THEN_WRITE = """
def read_then_write(con):
    (v,), = con.execute("SELECT v FROM a WHERE id = 1")
    con.execute("BEGIN IMMEDIATE")
    con.execute("UPDATE a SET v = ? WHERE id = 1", (v - 1,))
    con.execute(CREDIT)
    con.execute("COMMIT")
    return v - 1
"""
"""A transfer that blocks, and is correct only without a rival."""


def move(*, prologue: str = "", lock: str = "con.lock", caught: str = "BaseException", cleanup: str = ROLLBACK) -> str:
    """Return the source of ``move``, which is correct with the defaults. Each argument must fit on one line."""
    return f"""
async def move(con):
    {prologue}
    async with {lock}:
        try:
            await con.do("BEGIN IMMEDIATE")
            (left,), = await con.do(DEBIT)
            await con.do(CREDIT)
            await con.do("COMMIT")
        except {caught}:
            {cleanup}
            raise
    return left
"""
