"""A slow job without a heartbeat runs twice."""

# /// expect
# ["slow[the start of job a #1]"]
# effort = 10
# kind = "job-duplicated"
# trigger = "slow_job"
# at = "run(job)"
# help = "keep the job claimed"
# ///

import sqlite3, time
from fencepost import did

LEASE_S = 2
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

run = did
