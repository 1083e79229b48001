"""Callers may be declared to expect the error."""

# /// expect
# ["blocked[timeouts]"]
# seed = 1
# status = "passed"
# ///

import sqlite3
import fencepost

def open(path):
    con = sqlite3.connect(path, timeout=60, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n")
    return con

@fencepost.busy(sqlite3.OperationalError)
def add(con):
    with con:
        con.execute("BEGIN")
        ((n,),) = con.execute("SELECT n FROM counter").fetchall()
        con.execute("UPDATE counter SET n = ?", ((n + 1) % 3,))
    return n
