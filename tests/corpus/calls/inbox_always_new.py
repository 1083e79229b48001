# /// expect
# ["replay[2-of-12]"]
# kind = "wrong-result"
# at = 'con.execute("INSERT OR IGNORE INTO inbox VALUES (?, ?)", (name, quantity))'
# ///

import sqlite3
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    con.execute("INSERT OR IGNORE INTO inbox VALUES (?, ?)", (name, quantity))
    return True
