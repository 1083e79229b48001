"""A lost update shows both calls in the order of their accesses."""

# /// expect
# ["interleave[short]"]
# seed = 1
# kind = "lost-update"
# trigger = "concurrency"
# at = 'con.execute("UPDATE t SET a = ?", (a + 1,))'
# message = "two concurrent calls of add() lose one of the writes"
# difference = "both() returned (1, 0); every sequential order with the results above gives (2, 0)"
# timeline = '''
# process A: add()
# process A: SELECT a FROM t
# process B: add()
# process B: SELECT a FROM t
# process B: UPDATE t SET a = 1
# process A: UPDATE t SET a = 1'''
# help = "BEGIN IMMEDIATE"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return con

def both(con): return con.execute("SELECT a, b FROM t").fetchone()

def add(con):
    (a,) = con.execute("SELECT a FROM t").fetchone()
    con.execute("UPDATE t SET a = ?", (a + 1,))
