"""A race without a stale read gets the general kind."""

# /// expect
# ["interleave[short]"]
# seed = 1
# kind = "race-condition"
# at = 'return con.execute("SELECT a FROM t").fetchone()[0]'
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return con

def both(con): return con.execute("SELECT a, b FROM t").fetchone()

def next_id(con):
    con.execute("UPDATE t SET a = a + 1")
    return con.execute("SELECT a FROM t").fetchone()[0]
