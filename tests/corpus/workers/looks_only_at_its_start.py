"""A worker that looks only at its start overlooks later jobs."""

# /// expect
# ["enqueued[idle workers]"]
# kind = "job-delayed"
# at = "row = con.execute(f\"UPDATE jobs SET status = 'taken' WHERE id = {first} RETURNING id,"
# message = "job 'a' does not run if it is enqueued while 3 workers are idle"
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
            time.sleep(1e8)
