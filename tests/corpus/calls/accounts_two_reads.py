"""Two reads through one helper are blamed on its caller."""

# /// expect
# ["interleave[both]"]
# seed = 1
# kind = "inconsistent-read"
# at = 'return a, _get(con, "b")'
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return con

def both(con):
    a = _get(con, "a")
    return a, _get(con, "b")

def _get(con, column): return con.execute(f"SELECT {column} FROM t").fetchone()[0]
def move(con): con.execute("UPDATE t SET a = a - 1, b = b + 1")
