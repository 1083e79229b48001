"""``together`` waits for a worker that starts late."""

# /// expect
# ["together[1]"]
# ///

import os, sqlite3, time
from fencepost import did

def connect():
    con = sqlite3.connect("queue.db", isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, name TEXT, status TEXT DEFAULT 'new')")
    return con

def put(job):
    connect().execute("INSERT INTO jobs (name) VALUES (?)", (job,))

def finish(con, id):
    con.execute("UPDATE jobs SET status = 'done' WHERE id = ?", (id,))

def _work():
    con = connect()
    while True:
        first = "(SELECT min(id) FROM jobs WHERE status = 'new')"
        row = con.execute(f"UPDATE jobs SET status = 'taken' WHERE id = {first} RETURNING id, name").fetchone()
        if row:
            did(row[1])
            finish(con, row[0])
        else:
            time.sleep(0.05)

def worker():
    try:
        os.mkdir("first")
    except FileExistsError:
        time.sleep(5)
    _work()
