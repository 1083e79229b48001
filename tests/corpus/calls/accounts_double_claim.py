"""A double claim loses no update."""

# /// expect
# ["interleave[short]"]
# seed = 1
# kind = "check-then-act"
# at = 'con.execute("UPDATE t SET a = 1")'
# difference = "in process A, claim() returned True; expected False"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return con

def both(con): return con.execute("SELECT a, b FROM t").fetchone()

def claim(con):
    if both(con)[0]:
        return False
    con.execute("UPDATE t SET a = 1")
    return True
