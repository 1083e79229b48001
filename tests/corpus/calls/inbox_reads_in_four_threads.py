"""The threads of a call may share its connection."""

# /// expect
# [replay]
# status = "passed"
# ///

import sqlite3
from concurrent.futures import ThreadPoolExecutor
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
    (timeout,) = con.execute("PRAGMA busy_timeout = 5000").fetchone()
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: con.execute("SELECT count(*) FROM inbox").fetchone(), range(4)))
    return plain_take(con, name, quantity)

def plain_take(con, name, quantity):
    con.execute("BEGIN IMMEDIATE")
    try:
        row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
        if row is None:
            con.execute("INSERT INTO inbox VALUES (?, 0)", (name,))
            con.execute("UPDATE inbox SET quantity = ? WHERE id = ?", (quantity, name))
        elif row != (quantity,):
            raise ValueError
        con.execute("COMMIT")
    except BaseException:
        con.execute("ROLLBACK")
        raise
    return row is None
