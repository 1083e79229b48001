"""An error that ignores the timeout is reported at its line."""

# /// expect
# ["blocked[timeouts]"]
# seed = 1
# kind = "race-condition"
# at = "con.execute('PRAGMA journal_mode = WAL')"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, timeout=60, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n")
    con.execute('PRAGMA journal_mode = WAL')
    return con

def add(con):
    with con:
        con.execute("BEGIN IMMEDIATE")
        ((n,),) = con.execute("SELECT n FROM counter").fetchall()
        con.execute("UPDATE counter SET n = ?", ((n + 1) % 3,))
    return n
