"""A worker may exit while no job is due."""

# /// expect
# ["killed[DELETE FROM schedule WHERE #1, delay_s=1]"]
# ///

import sqlite3, time
from fencepost import did

PROMISE = "at most once"

def connect():
    return sqlite3.connect("queue.db", isolation_level=None)

def make():
    connect().executescript("PRAGMA journal_mode = WAL; CREATE TABLE ready (job); CREATE TABLE schedule (job, due)")

def put(job, delay_s=(0, 1)):
    if delay_s:
        connect().execute("INSERT INTO schedule VALUES (?, ?)", (job, time.time() + delay_s))
    else:
        connect().execute("INSERT INTO ready VALUES (?)", (job,))

def worker():
    db = connect()
    while True:
        for (job,) in db.execute("SELECT job FROM schedule WHERE due <= ?", (time.time(),)).fetchall():
            if db.execute("DELETE FROM schedule WHERE job = ?", (job,)).rowcount:
                db.execute("INSERT INTO ready VALUES (?)", (job,))
        for (job,) in db.execute("DELETE FROM ready RETURNING job").fetchall():
            did(job)
        return
