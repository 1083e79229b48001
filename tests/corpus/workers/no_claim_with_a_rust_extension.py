"""A worker may import an extension in Rust."""

# /// expect
# ["killed[did a #1]"]
# kind = "job-duplicated"
# at = "did(row[1])"
# ///

import signal, sqlite3, time
import pydantic_core
from fencepost import did

def connect():
    con = sqlite3.connect("queue.db", isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, name TEXT, status TEXT DEFAULT 'new')")
    return con

def put(job):
    connect().execute("INSERT INTO jobs (name) VALUES (?)", (job,))

def finish(con, id):
    con.execute("UPDATE jobs SET status = 'done' WHERE id = ?", (id,))

PROMISE = "exactly once"

class TimeLimit(BaseException):  # so that no `except Exception` of a job catches it
    pass

def raise_time_limit(*_):
    raise TimeLimit

def worker():
    signal.signal(signal.SIGALRM, raise_time_limit)
    con = connect()
    while True:
        row = con.execute("SELECT id, name FROM jobs WHERE status = 'new'").fetchone()
        try:
            signal.alarm(60)
            if row:
                did(row[1])
                time.sleep(0.01)
                finish(con, row[0])
            signal.alarm(0)
        except TimeLimit:
            pass
        time.sleep(0 if row else 0.05)
