"""A missing job does not confirm a reproducer that advances the clock."""

# /// expect
# ["killed[the start of job a #1]"]
# kind = "job-lost"
# at = "did(row[1])"
# reproduction = "not_run"
# reproduction_detail = "unlike the check, it does not advance the database's clock, so it cannot tell this bug from an unexpired lease"
#
# ["killed[did a #1]"]
# status = "warning"
# kind = "leftover-data"
# at = "did(row[1])"
# reproduction = "not_run"
# reproduction_detail = "it leaves the data in the storage, but does not inspect it"
#
# ["killed[the answer to UPDATE jobs SET status #1]"]
# kind = "job-lost"
# at = "row = con.execute(f\"UPDATE jobs SET status = 'taken' WHERE id = {first} RETURNING id,"
# reproduction = "not_run"
# message = "job 'a' is lost if the worker is killed just after executing UPDATE"
#
# ["stopped[the start of job b #1]"]
# kind = "job-lost"
# at = "did(row[1])"
# reproduction = "not_run"
# message = "job 'b' is lost if the worker receives SIGTERM while running the job"
# ///

import sqlite3, time
from fencepost import did

def connect():
    con = sqlite3.connect("queue.db", isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, name TEXT, status TEXT DEFAULT 'new')")
    return con

def put(job):
    connect().execute("INSERT INTO jobs (name) VALUES (?)", (job,))

def finish(con, id):
    con.execute("UPDATE jobs SET status = 'done' WHERE id = ?", (id,))

def worker():
    con = connect()
    while True:
        first = "(SELECT min(id) FROM jobs WHERE status = 'new')"
        row = con.execute(f"UPDATE jobs SET status = 'taken' WHERE id = {first} RETURNING id, name").fetchone()
        if row:
            did(row[1])
            finish(con, row[0])
        else:
            time.sleep(0.05)
