"""A reproducer that needs the clock of the database does not show the bug."""

# /// expect
# ["killed[did a #1]"]
# kind = "job-duplicated"
# at = "did(row[1])"
# reproduction = "not_shown"
# reproduction_detail = "it printed \"completions: {'a': 1, 'b': 1}\"; unlike the check, it does not advance the database's clock"
#
# ["stopped[the start of job a #1]"]
# kind = "job-delayed"
# at = "did(row[1])"
# ///

import sqlite3
from fencepost import did

def connect():
    con = sqlite3.connect("queue.db", isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, name TEXT, status TEXT DEFAULT 'new')")
    return con

def put(job):
    connect().execute("INSERT INTO jobs (name) VALUES (?)", (job,))

def finish(con, id):
    con.execute("UPDATE jobs SET status = 'done' WHERE id = ?", (id,))

PROMISE = {"killed": "exactly once"}
con = connect()  # each process has its own

def worker():
    first = "(SELECT min(id) FROM jobs WHERE status = 'new' OR status < datetime('now'))"
    take = f"UPDATE jobs SET status = datetime('now', '+9 minutes') WHERE id = {first} RETURNING id, name"
    while row := con.execute(take).fetchone():
        did(row[1])
        finish(con, row[0])
