"""Concurrent jobs that sleep after their effect are waited for."""

# /// expect
# ["together[1]"]
# kind = "job-duplicated"
# reproduction = "not_run"
# ///

import sqlite3, threading, time
from fencepost import did

LEASE_S = 25
PROMISE = 'exactly once'

def execute(sql, *values):
    con = sqlite3.connect("queue.db", isolation_level=None, timeout=60)
    con.execute("PRAGMA synchronous = OFF")
    return con.execute(sql, values).fetchall()

def make():
    execute("CREATE TABLE jobs (name, due)")

def put(job):
    execute("INSERT INTO jobs VALUES (?, 0)", job)

def worker():
    claim = "UPDATE jobs SET due = ? WHERE name = (SELECT min(name) FROM jobs WHERE due < ?) RETURNING name"
    while True:
        for (job,) in execute(claim, time.time() + LEASE_S, time.time()):
            try:
                run(job)
            except TimeoutError:
                continue
            execute("DELETE FROM jobs WHERE name = ?", job)
        time.sleep(1)

def finish(job):
    time.sleep(LEASE_S + 5)
    execute("DELETE FROM jobs WHERE name = ?", job)

def run(job):
    did(job)
    threading.Thread(target=finish, args=[job]).start()
    raise TimeoutError  # so that the loop does not acknowledge the job
