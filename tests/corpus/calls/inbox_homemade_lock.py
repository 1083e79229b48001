"""A race that needs both calls half done is found."""

# /// expect
# ["interleave[short]"]
# kind = "check-then-act"
# at = 'con.execute("INSERT INTO held VALUES (1)")'
# prints = ["A: take() returned True", "B: take() returned True"]
# ///

import sqlite3
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    con.execute("CREATE TABLE IF NOT EXISTS held (by)").fetchall()
    return con

def take(con, name, quantity):
    if con.execute("SELECT 1 FROM held").fetchone():
        raise sqlite3.OperationalError("the inbox is locked")
    con.execute("INSERT INTO held VALUES (1)")
    count, = con.execute("SELECT count(*) FROM inbox WHERE id = ?", (name,)).fetchone()
    con.execute("INSERT OR IGNORE INTO inbox VALUES (?, ?)", (name, quantity))
    con.execute("DELETE FROM held")
    if count and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError
    return not count
