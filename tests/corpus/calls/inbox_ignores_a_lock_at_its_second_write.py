"""A write lock is taken in the middle of a call."""

# /// expect
# ["blocked[short]"]
# kind = "partial-write"
# at = 'row = con.execute("INSERT INTO inbox VALUES (?, 0) ON CONFLICT DO NOTHING RETURNING 1",'
# difference = "afterwards, taken[0][1] is 0; expected 1"
# reproducer = "while_written(call_take, 3, address=path)"
# ///

import contextlib, sqlite3
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    row = con.execute("INSERT INTO inbox VALUES (?, 0) ON CONFLICT DO NOTHING RETURNING 1", (name,)).fetchone()
    if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError
    with contextlib.suppress(sqlite3.OperationalError):
        con.execute("UPDATE inbox SET quantity = ? WHERE id = ?", (quantity, name))
    return row is not None
