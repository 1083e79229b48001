"""The reproducer of a coroutine shows the bug."""

# /// expect
# ["blocked[timeouts]"]
# seed = 1
# kind = "race-condition"
# at = 'con.execute("UPDATE counter SET n = ?", ((n + 1) % 3,))'
# ///

import sqlite3

async def open(path):
    con = sqlite3.connect(path, timeout=60, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n")
    return con

async def add(con):
    with con:
        con.execute("BEGIN")
        ((n,),) = con.execute("SELECT n FROM counter").fetchall()
        con.execute("UPDATE counter SET n = ?", ((n + 1) % 3,))
    return n
