"""A call may wait for a lock."""

# /// expect
# [interleave]
# effort = 0.3
# status = "passed"
#
# [blocked]
# effort = 0.3
# status = "passed"
#
# [crowd]
# effort = 0.3
# status = "passed"
# ///

import sqlite3, time
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    while True:
        try:
            con.execute("BEGIN IMMEDIATE")
            break
        except sqlite3.OperationalError:
            time.sleep(0.01)
    try:
        row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
        if row is None:
            con.execute("INSERT INTO inbox VALUES (?, ?)", (name, quantity))
        elif row != (quantity,):
            raise ValueError
        con.execute("COMMIT")
    except BaseException:
        con.execute("ROLLBACK")
        raise
    return row is None
