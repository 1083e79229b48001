"""A scheduler that acts on a stale read moves a job twice."""

# /// expect
# ["held_up[the answer to SELECT job FROM schedule #1 after the delay, delay_s=1]"]
# kind = "job-duplicated"
# at = 'for (job,) in db.execute("SELECT job FROM schedule WHERE due <= ?",'
# message = "just after executing SELECT (with delay_s=1)"
# timeline = ["all: jobs 'a' and 'b' are enqueued with delay_s=1", "all: the delay has passed"]
# help = "move a delayed job"
# reproducer = "1},  # delay_s=1"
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
            if db.execute("DELETE FROM schedule WHERE job = ?", (job,)):
                db.execute("INSERT INTO ready VALUES (?)", (job,))
        for (job,) in db.execute("DELETE FROM ready RETURNING job").fetchall():
            did(job)
        time.sleep(0.1)
