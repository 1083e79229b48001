"""A call that retries its transaction without sleeping does not hang."""

# /// expect
# ["blocked[short]"]
# seed = 1
# effort = 0.2
# patience_s = 5
#
# ["interleave[short]"]
# seed = 1
# effort = 0.2
# patience_s = 5
# ///

import sqlite3
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    while True:
        try:
            con.execute("BEGIN")
            row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
            con.execute("INSERT OR IGNORE INTO inbox VALUES (?, ?)", (name, quantity))
            con.execute("COMMIT")
            break
        except sqlite3.OperationalError:
            con.rollback()
    if row not in (None, (quantity,)):
        raise ValueError
    return row is None
