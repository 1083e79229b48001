"""A dropped result is found under an id after a late takeover."""

# /// expect
# ["held_up[a failed job]"]
# kind = "stale-write"
# at = 'run(f"UPDATE jobs SET state = {state} WHERE id = {id} AND state = 1")'
# reproduction = "not_run"
# difference = "worker 1 replaced '1' with '3' in state of jobs"
# ///

import os, sqlite3, time
from fencepost import did

LEASE_S = 61

CLAIM = '''UPDATE jobs SET state = 1, token = token + 1, until = :now + 60
           WHERE id = (SELECT min(id) FROM jobs WHERE state = 0) RETURNING id, token'''

def run(sql, *values):
    return sqlite3.connect("jobs.db", isolation_level=None).execute(sql, *values).fetchall()

def make():
    run("PRAGMA journal_mode = WAL")
    run("CREATE TABLE payloads (id INTEGER PRIMARY KEY, name)")
    run("CREATE TABLE jobs (id INTEGER PRIMARY KEY, state DEFAULT 0, token DEFAULT 0, until DEFAULT 0)")
    run("CREATE TABLE log (name, outcome)")
    run("CREATE TABLE workers (pid PRIMARY KEY, name, outcome)")

def put(job):
    run("INSERT INTO payloads (name) VALUES (?)", (job,))
    run("INSERT INTO jobs DEFAULT VALUES")

def worker():
    run("UPDATE jobs SET state = 0 WHERE state = -1")  # only a later worker takes over what this one has marked
    run("UPDATE jobs SET state = -1 WHERE state = 1 AND until < ?", (time.time(),))
    while True:
        for id, token in run(CLAIM, {"now": time.time()}):
            [(name,)] = run(f"SELECT name FROM payloads WHERE id = {id}")
            try:
                did(name)
                state = 2
            except ConnectionError:
                state = 3
            run(f"UPDATE jobs SET state = {state} WHERE id = {id} AND state = 1")
            run("INSERT INTO log VALUES (?, ?)", (name, state))
            run("REPLACE INTO workers VALUES (?, ?, ?)", (os.getpid(), name, state))
        time.sleep(0.05)
