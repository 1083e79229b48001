"""A hidden row is traced to the line that reads the clock."""

# /// expect
# ["clock[step back]"]
# effort = 0.1
# status = "warning"
# kind = "clock-change"
# at = 'db.execute("INSERT INTO t (name, at) VALUES (?, ?)", (name, time.time()))'
# difference = "a steady clock gives ('b', some float)"
# prints = "actual:   ('a', "
# ///

import sqlite3, time

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, name, at)")
    return db

def write(db, name: str):
    db.execute("INSERT INTO t (name, at) VALUES (?, ?)", (name, time.time()))

def newest(db):
    return db.execute("SELECT name, at FROM t ORDER BY at DESC").fetchone()
