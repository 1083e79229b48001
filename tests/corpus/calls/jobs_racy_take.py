"""Two clients that take the same job are found."""

# /// expect
# ["interleave[take]"]
# seed = 1
# effort = 0.2
# kind = "check-then-act"
# at = 'con.execute("DELETE FROM jobs WHERE id = ?", row[:1])'
# message = "take() checks the table 'jobs' and then writes, but a concurrent take() changes it in between"
# ///

import sqlite3, time

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY AUTOINCREMENT, text, at)")
    return con

def add(con, text: str):
    con.execute("INSERT INTO jobs (text, at) VALUES (?, ?)", (text, time.time()))

def take(con):
    row = con.execute("SELECT id, text FROM jobs WHERE id = (SELECT min(id) FROM jobs)").fetchone()
    if row:
        con.execute("DELETE FROM jobs WHERE id = ?", row[:1])
    return row
