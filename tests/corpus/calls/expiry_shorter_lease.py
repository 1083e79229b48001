"""A call that copes with an expiry passes."""

# /// expect
# ["interleave[use]"]
# seed = 1
# effort = 0.3
# raced = ["use | wait"]
# ///

import sqlite3, time

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS keys (key PRIMARY KEY, value, expires)")
    con.create_function("now", 0, time.time)
    return con

def _get(con, key, column="value"):
    row = con.execute(f"SELECT {column} FROM keys WHERE key = ? AND expires > now()", (key,)).fetchone()
    return row and row[0]

WAIT = 11

def use(con):
    expires = time.time() + 5
    with con:
        con.execute("BEGIN IMMEDIATE")
        if _get(con, "lease"):
            return False
        con.execute("REPLACE INTO keys VALUES ('lease', 1, ?)", (expires,))
    return True
