"""Code that merely follows the clock passes."""

# /// expect
# ["clock[step back]"]
# effort = 0.1
# ///

import sqlite3, time

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, name, at)")
    return db

def put(db):
    db.execute("INSERT INTO t (at) VALUES (?)", (time.time() + 600,))

def times_left(db):
    return [round(at - time.time()) for (at,) in db.execute("SELECT at FROM t ORDER BY id")]
