"""No bug: coroutines that share one connection."""

import asyncio
import sqlite3

from fencepost import Call, Model


class Transfer(Model):
    empty = (5, 5)

    def actions(self, state):
        if state[0] > 2:
            yield Call("move")

    def move(self, state):
        return (state[0] - 1, state[1] + 1), state[0] - 1


MODEL = Transfer()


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


def observe(path):
    return tuple(v for (v,) in sqlite3.connect(path).execute("SELECT v FROM a ORDER BY id"))


FIRST = "UPDATE a SET v = v - 1 WHERE id = 1 RETURNING v"
SECOND = "UPDATE a SET v = v + 1 WHERE id = 2"


async def move(con):
    async with con.lock:
        try:
            await con.do("BEGIN IMMEDIATE")
            ((left,),) = await con.do(FIRST)
            await con.do(SECOND)
            await con.do("COMMIT")
        except BaseException:
            await asyncio.shield(con.do("ROLLBACK"))
            raise
    return left
