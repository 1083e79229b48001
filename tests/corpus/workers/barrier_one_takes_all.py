"""``together`` passes only if its workers have competed for the jobs."""

# /// expect
# ["together[1]"]
# ///

import sqlite3, time
from fencepost import did

def connect():
    con = sqlite3.connect("queue.db", isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, name TEXT, status TEXT DEFAULT 'new')")
    return con

def put(job):
    connect().execute("INSERT INTO jobs (name) VALUES (?)", (job,))

def worker():
    con = connect()
    while True:
        for (name,) in con.execute(f"DELETE FROM jobs WHERE id < {time.time()} RETURNING name").fetchall():
            did(name)
        time.sleep(0.05)
