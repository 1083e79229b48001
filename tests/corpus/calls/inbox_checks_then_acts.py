# /// expect
# ["crowd[1]"]
# kind = "check-then-act"
#
# ["interleave[short]"]
# kind = "check-then-act"
# at = 'con.execute("INSERT OR REPLACE INTO inbox VALUES (?, ?)", (name, quantity))'
# ///

import sqlite3
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
    if row == (quantity,):
        return False
    if row:
        raise ValueError
    con.execute("INSERT OR REPLACE INTO inbox VALUES (?, ?)", (name, quantity))
    return True
