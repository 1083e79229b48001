"""A race is blamed on the function that both reads and writes."""

# /// expect
# ["interleave[short]"]
# seed = 1
# kind = "lost-update"
# function = "add"
# at = "_save(con, a + 1)"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return con

def both(con): return con.execute("SELECT a, b FROM t").fetchone()

def _save(con, a): con.execute("UPDATE t SET a = ?", (a,))

def add(con):
    a, _ = both(con)
    _save(con, a + 1)
