import sqlite3
import time

from fencepost import did

LEASE_S = 61
CLAIM = """
    UPDATE jobs SET token = token + 1, due = :now + 60
    WHERE name = (SELECT min(name) FROM jobs WHERE status = 'open' AND due <= :now)
    RETURNING name, token
"""
ACKNOWLEDGE = "UPDATE jobs SET status = 'done' WHERE name = :job AND token = :token"
RETRY = "UPDATE jobs SET status = 'open', due = 0 WHERE name = :job AND token = :token"


def _connect():
    return sqlite3.connect("jobs.db", isolation_level=None)


def make():
    _connect().execute("CREATE TABLE jobs (name TEXT, status DEFAULT 'open', token DEFAULT 0, due DEFAULT 0)")


def put(job):
    _connect().execute("INSERT INTO jobs (name) VALUES (?)", (job,))


def worker():
    con = _connect()
    while True:
        for job, token in con.execute(CLAIM, {"now": time.time()}).fetchall():
            try:
                did(job)
            except ConnectionError:
                con.execute(RETRY, {"job": job, "token": token})
            else:
                con.execute(ACKNOWLEDGE, {"job": job, "token": token})
        time.sleep(0.1)
