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

import builtins, fcntl, sqlite3
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    _, _, path = con.execute("PRAGMA database_list").fetchone()
    with builtins.open(path + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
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
