"""On one CPU, ``crowd`` goes on until calls have overlapped."""

# /// expect
# ["crowd[1]"]
# effort = 0.01
# counts = { "calls at the same time" = 1 }
# ///

import os, sqlite3
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    row = con.execute("INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1", (name, quantity)).fetchone()
    if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError("the same delivery, with another quantity")
    return row is not None

if hasattr(os, "sched_setaffinity"):
    os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
