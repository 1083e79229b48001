"""A handle that is broken after a complete write is no partial write."""

# /// expect
# ["interrupt[short]"]
# seed = 1
# kind = "failed-recovery"
# at = 'con.execute("UPDATE t SET a = a + 1")'
# message = "add() is not safe if it is interrupted by Ctrl-C: afterwards, add() raises RuntimeError"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return con

def both(con): return con.execute("SELECT a, b FROM t").fetchone()

BUSY = set()

def close(con):
    BUSY.discard(con)
    con.close()

def add(con):
    global BUSY
    if con in BUSY:
        raise RuntimeError("busy")
    BUSY |= {con}
    con.execute("UPDATE t SET a = a + 1")
    BUSY -= {con}
