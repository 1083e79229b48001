"""A power loss is named in the message and points to the pragma."""

# /// expect
# ["power_cut[1]"]
# seed = 1
# effort = 0.2
# kind = "acknowledged-write-lost"
# at = 'con.execute("PRAGMA synchronous = NORMAL")'
# message = "add() returns, but its write is lost if the machine loses power"
# ///

import sqlite3

POWER_CUT = "durable"

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("PRAGMA journal_mode = WAL")
    con.execute("PRAGMA synchronous = NORMAL")
    con.execute("CREATE TABLE IF NOT EXISTS t (n)")
    return con

def add(con): con.execute("INSERT INTO t VALUES (1)")
def count(con): return con.execute("SELECT count(*) FROM t").fetchone()[0]
