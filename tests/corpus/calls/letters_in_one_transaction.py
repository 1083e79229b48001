"""``open`` may wait for the transaction of a call."""

# /// expect
# ["interleave[send]"]
# seed = 1
# effort = 0.1
# raced = ["open, send | send"]
# ///

import sqlite3

def _connect(path): return sqlite3.connect(path)

def open(address):
    con = _connect(address)
    con.execute("CREATE TABLE IF NOT EXISTS letters (name text PRIMARY KEY, state text)")
    con.execute("UPDATE letters SET state = 'new' WHERE state = 'sending'")
    con.commit()
    return con

def add(con): con.execute("INSERT INTO letters VALUES ('a', 'new') ON CONFLICT DO NOTHING")

def send(con):
    if con.execute("UPDATE letters SET state = 'sending' WHERE state = 'new'").rowcount:
        con.execute("UPDATE letters SET state = 'sent'")
        return "a"

def _committing(operation):
    def call(con):
        with con: return operation(con)
    return call

add = _committing(add)
send = _committing(send)
