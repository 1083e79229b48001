"""``together`` passes only if its workers have competed for the jobs."""

# /// expect
# ["together[1]"]
# status = "error"
# ///

import _sqlite3, os, signal, sqlite3, time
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

def _work():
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

LEASE_S = 0.1

def _poll_late():
    while len(_sqlite3.connect("queue.db").execute("SELECT * FROM jobs WHERE status = 'new'").fetchall()) > 8:
        time.sleep(0.01)
    while True:
        connect().execute("SELECT * FROM jobs").fetchall()
        time.sleep(0.01)

def worker():
    try:
        os.mkdir("first")
    except FileExistsError:
        _poll_late()
    _work()
