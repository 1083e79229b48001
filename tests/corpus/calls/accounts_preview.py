"""A write that is rolled back is no ``check-then-act``."""

# /// expect
# ["interleave[preview]"]
# seed = 1
# kind = "race-condition"
# at = '(after,) = con.execute("UPDATE t SET a = a + 1 RETURNING a").fetchone()'
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return con

def both(con): return con.execute("SELECT a, b FROM t").fetchone()

def bump(con): con.execute("UPDATE t SET a = a + 1")

def preview(con):
    before, _ = both(con)
    con.execute("BEGIN IMMEDIATE")
    (after,) = con.execute("UPDATE t SET a = a + 1 RETURNING a").fetchone()
    con.execute("ROLLBACK")
    return after - before
