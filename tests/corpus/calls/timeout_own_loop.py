"""Code without a timeout may wait in a loop of its own."""

# /// expect
# ["blocked[timeouts]"]
# seed = 1
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, timeout=0, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n")
    return con

def _add(con):
    with con:
        con.execute("BEGIN IMMEDIATE")
        ((n,),) = con.execute("SELECT n FROM counter").fetchall()
        con.execute("UPDATE counter SET n = ?", ((n + 1) % 3,))
    return n

def add(con):
    while True:
        try:
            return _add(con)
        except sqlite3.OperationalError:
            pass
