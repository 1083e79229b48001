"""Nobody looks after a job whose worker is gone."""

import sqlite3
import time

from fencepost import did


def opened():
    con = sqlite3.connect("queue.db", isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, name TEXT, status TEXT DEFAULT 'new')")
    return con


def put(job):
    opened().execute("INSERT INTO jobs (name) VALUES (?)", (job,))


def done(con, id):
    con.execute("UPDATE jobs SET status = 'done' WHERE id = ?", (id,))


def worker():  # nobody looks after a job whose worker is gone
    con = opened()
    while True:
        first = "(SELECT min(id) FROM jobs WHERE status = 'new')"
        row = con.execute(f"UPDATE jobs SET status = 'taken' WHERE id = {first} RETURNING id, name").fetchone()
        if row:
            did(row[1])
            done(con, row[0])
        else:
            time.sleep(0.05)
