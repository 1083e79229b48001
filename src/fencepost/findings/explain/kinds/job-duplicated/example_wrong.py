import signal
import sqlite3
import time

from fencepost import did

PROMISE = "at most once"
LEASE_S = 60
CLAIM = """
    UPDATE jobs SET due = :now + :lease
    WHERE name = (SELECT min(name) FROM jobs WHERE due <= :now)
    RETURNING name
"""


def _connect():
    con = sqlite3.connect("jobs.db", isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (name TEXT PRIMARY KEY, due REAL DEFAULT 0)")
    return con


def put(job):
    _connect().execute("INSERT INTO jobs (name) VALUES (?)", (job,))


def worker():
    signals = []
    signal.signal(signal.SIGTERM, lambda number, _frame: signals.append(number))
    con = _connect()
    while not signals:
        for (job,) in con.execute(CLAIM, {"now": time.time(), "lease": LEASE_S}).fetchall():
            did(job)
            con.execute("DELETE FROM jobs WHERE name = ?", (job,))
        time.sleep(0.1)
