"""Housekeeping without arguments may skip its turn."""

# /// expect
# [blocked]
# status = "passed"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, text)")
    return con

def rows(con): return con.execute("SELECT * FROM t").fetchall()

def put(con): con.execute("INSERT OR REPLACE INTO t VALUES (1, '')")

def purge(con):
    try:
        con.execute("DELETE FROM t")
    except sqlite3.OperationalError:
        pass
