"""A helper that executes all statements is not the location."""

# /// expect
# ["kill[short]"]
# seed = 1
# kind = "partial-write"
# function = "move"
# at = '_execute(con, "UPDATE t SET a = a - 1")'
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return con

def both(con): return con.execute("SELECT a, b FROM t").fetchone()

def _execute(con, sql): return con.execute(sql)

def move(con):
    _execute(con, "SELECT 1")
    _execute(con, "UPDATE t SET a = a - 1")
    _execute(con, "UPDATE t SET b = b + 1")
