import sqlite3
import time

from fencepost import did

LEASE_S = 61


def _connect():
    return sqlite3.connect("jobs.db", isolation_level=None)


def make():
    _connect().execute("CREATE TABLE jobs (name TEXT, due DEFAULT 0, leased_until DEFAULT 0)")


def put(job):
    _connect().execute("INSERT INTO jobs (name) VALUES (?)", (job,))


def _claim(con, job):
    claim = "UPDATE jobs SET leased_until = :now + 60 WHERE name = :job AND leased_until <= :now"
    return con.execute(claim, {"job": job, "now": time.time()}).rowcount == 1


def worker():
    con = _connect()
    while True:
        for (job,) in con.execute("SELECT name FROM jobs WHERE due <= ?", (time.time(),)).fetchall():
            if not _claim(con, job):
                continue
            try:
                did(job)
            except ConnectionError:
                con.execute("UPDATE jobs SET due = ?, leased_until = 0 WHERE name = ?", (time.time() + 30, job))
            else:
                con.execute("DELETE FROM jobs WHERE name = ?", (job,))
        time.sleep(0.1)
