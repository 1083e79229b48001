"""A parameter with the name of an operation receives its result."""

# /// expect
# ["answers[all]"]
# seed = 1
# effort = 0.2
# output = ["True                 after add('a'), claim(), done(t1)", "done(t1), done(t1)"]
# ///

import sqlite3, time

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY AUTOINCREMENT, text, at)")
    return con

def add(con, text: str):
    con.execute("INSERT INTO jobs (text, at) VALUES (?, ?)", (text, time.time()))

def claim(con):
    return con.execute("SELECT id FROM jobs WHERE at > 0 ORDER BY id LIMIT 1").fetchone()

def done(con, claim):
    return con.execute("DELETE FROM jobs WHERE id = ?", claim).rowcount == 1
