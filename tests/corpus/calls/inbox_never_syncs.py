# /// expect
# ["power_cut[1]"]
# kind = "partial-write"
# at = 'con.execute("PRAGMA synchronous = OFF").fetchall()'
# ///

import sqlite3
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    con.execute("PRAGMA synchronous = OFF").fetchall()
    return con

def take(con, name, quantity):
    row = con.execute("INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1", (name, quantity)).fetchone()
    if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError("the same delivery, with another quantity")
    return row is not None
