"""An open transaction is blamed on its BEGIN."""

# /// expect
# ["interrupt[short]"]
# seed = 1
# kind = "lock-not-released"
# at = 'con.execute("BEGIN IMMEDIATE")'
# message = "move() leaves its transaction open if it is interrupted by Ctrl-C"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return con

def both(con): return con.execute("SELECT a, b FROM t").fetchone()

def move(con):
    con.execute("BEGIN IMMEDIATE")
    con.execute("UPDATE t SET a = a + 1")
    con.execute("COMMIT")
