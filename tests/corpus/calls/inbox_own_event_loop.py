"""A plain function may run an event loop of its own."""

# /// expect
# [interleave]
# status = "passed"
#
# [interrupt]
# status = "passed"
#
# [kill]
# status = "passed"
# ///

import asyncio, sqlite3
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def plain_take(con, name, quantity):
    row = con.execute("INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1", (name, quantity)).fetchone()
    if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError("the same delivery, with another quantity")
    return row is not None

async def async_take(con, name, quantity):
    return plain_take(con, name, quantity)

def take(con, name, quantity):
    return asyncio.run(async_take(con, name, quantity))
