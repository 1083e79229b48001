"""A duplicate without any fault is a finding."""

# /// expect
# ["together[1]"]
# status = "warning"
# kind = "job-duplicated"
# reproduction = "not_run"
# message = "job 'a' runs 6 times if 3 workers run concurrently"
# ///

import sqlite3
from fencepost import did

LEASE_S = 60
PROMISE = 'at least once'

def execute(sql, *values):
    con = sqlite3.connect("queue.db", isolation_level=None, timeout=60)
    con.execute("PRAGMA synchronous = OFF")
    return con.execute(sql, values).fetchall()

def make():
    execute("CREATE TABLE jobs (name, due)")

def put(job):
    execute("INSERT INTO jobs VALUES (?, 0)", job)

def worker():
    last = ""
    while True:
        if execute("SELECT 1 FROM jobs WHERE name > ?", last):
            for (last,) in execute("SELECT name FROM jobs WHERE name >= ? ORDER BY name LIMIT ?", last, len(last) + 1):
                did(last)
        else:
            return
