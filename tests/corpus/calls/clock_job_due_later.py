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
    db.execute("INSERT INTO t (name, at) VALUES ('job', ?)", (time.time(),))

def claim(db):
    due = "SELECT min(id) FROM t WHERE at <= ?"
    return db.execute(f"DELETE FROM t WHERE id = ({due}) RETURNING name", (time.time(),)).fetchall()
