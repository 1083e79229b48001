import signal
import sqlite3
import time

from fencepost import did

LEASE_S = 60
CLAIM = """
    UPDATE jobs SET due = :now + :lease
    WHERE name = (SELECT min(name) FROM jobs WHERE due <= :now)
    RETURNING name
"""


def _connect():
    con = sqlite3.connect("jobs.db", isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (name TEXT PRIMARY KEY, due REAL DEFAULT 0)")
    con.execute("CREATE TABLE IF NOT EXISTS runs (job TEXT, status TEXT)")
    return con


def put(job):
    _connect().execute("INSERT INTO jobs (name) VALUES (?)", (job,))


def worker():
    signals = []
    signal.signal(signal.SIGTERM, lambda number, _frame: signals.append(number))
    con = _connect()
    while not signals:
        for (job,) in con.execute(CLAIM, {"now": time.time(), "lease": LEASE_S}).fetchall():
            con.execute("INSERT INTO runs VALUES (?, 'running')", (job,))
            did(job)
            with con:
                con.execute("BEGIN IMMEDIATE")
                con.execute("UPDATE runs SET status = 'ended' WHERE job = ?", (job,))
                con.execute("DELETE FROM jobs WHERE name = ?", (job,))
        time.sleep(0.1)
