"""A long open does not hide the statements of the call."""

# /// expect
# ["blocked[timeouts]"]
# seed = 1
# kind = "race-condition"
# at = 'con.execute("UPDATE counter SET n = ?", ((n + 1) % 3,))'
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, timeout=60, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n")
    for _ in range(70): con.execute('SELECT 1')
    return con

def add(con):
    with con:
        con.execute("BEGIN")
        ((n,),) = con.execute("SELECT n FROM counter").fetchall()
        con.execute("UPDATE counter SET n = ?", ((n + 1) % 3,))
    return n
