"""A switch to WAL on an empty file is a warning."""

# /// expect
# ["blocked[timeouts]"]
# seed = 1
# status = "warning"
# kind = "race-condition"
# at = "con.execute('PRAGMA journal_mode = WAL')"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, timeout=60, isolation_level=None)
    con.execute('PRAGMA journal_mode = WAL')
    con.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n")
    return con

def add(con):
    with con:
        con.execute("BEGIN IMMEDIATE")
        ((n,),) = con.execute("SELECT n FROM counter").fetchall()
        con.execute("UPDATE counter SET n = ?", ((n + 1) % 3,))
    return n
