"""A hang on a lock in memory is not shown in another process."""

# /// expect
# ["interrupt[add]"]
# seed = 1
# patience_s = 1
# kind = "hang"
# at = "lock.acquire()"
# timeline = ["handle A: ", "handle B: "]
# ///

import sqlite3, threading

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return con

def both(con): return con.execute("SELECT a, b FROM t").fetchone()

lock = threading.Lock()

def add(con):
    lock.acquire()
    con.execute("UPDATE t SET a = a + 1")
    lock.release()
