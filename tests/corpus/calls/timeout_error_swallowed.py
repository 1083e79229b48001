"""A call that swallows a lock error is said to hide it."""

# /// expect
# ["blocked[get]"]
# seed = 1
# kind = "failed-recovery"
# function = "get"
# at = "with con:"
# message = "get() hides a lock error"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, timeout=0.1, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n")
    return con

def add(con):
    with con:
        con.execute("BEGIN IMMEDIATE")
        ((n,),) = con.execute("SELECT n FROM counter").fetchall()
        con.execute("UPDATE counter SET n = ?", ((n + 1) % 3,))
    return n

def get(con):
    try:
        with con:
            con.execute("BEGIN IMMEDIATE")
            return con.execute("SELECT n FROM counter").fetchone()[0]
    except sqlite3.OperationalError:
        return -1
