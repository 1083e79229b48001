"""A process that starts meanwhile takes the work away."""

# /// expect
# ["interleave[send]"]
# seed = 1
# effort = 0.1
# kind = "early-recovery"
# function = "open"
# at = "con.execute(\"UPDATE letters SET state = 'new' WHERE state = 'sending'\")"
# ///

import sqlite3

def _connect(path): return sqlite3.connect(path, isolation_level=None)

def open(address):
    con = _connect(address)
    con.execute("CREATE TABLE IF NOT EXISTS letters (name text PRIMARY KEY, state text)")
    con.execute("UPDATE letters SET state = 'new' WHERE state = 'sending'")
    return con

def add(con): con.execute("INSERT INTO letters VALUES ('a', 'new') ON CONFLICT DO NOTHING")

def send(con):
    if con.execute("UPDATE letters SET state = 'sending' WHERE state = 'new'").rowcount:
        con.execute("UPDATE letters SET state = 'sent'")
        return "a"
