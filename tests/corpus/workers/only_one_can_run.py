# /// expect
# ["together[1]"]
# kind = "process-exit"
# message = " if 3 workers run concurrently"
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
    open('only one worker', 'x')
    while True:
        first = "(SELECT min(id) FROM jobs WHERE status = 'new')"
        row = con.execute(f"UPDATE jobs SET status = 'taken' WHERE id = {first} RETURNING id, name").fetchone()
        if row:
            did(row[1])
            finish(con, row[0])
        else:
            time.sleep(0.05)
