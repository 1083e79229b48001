# /// expect
# ["together[backlog]"]
# kind = "job-duplicated"
# ///

import sqlite3, time
from fencepost import did

LEASE_S = 61
DUE = "status = 'open' AND due <= :now AND alive_at <= :now - 60"
FENCE = "name = :job AND token = :token"

def connect():
    return sqlite3.connect("jobs.db", isolation_level=None)

def make():
    connect().execute("CREATE TABLE jobs (name, status, token, attempts, due, alive_at)")
    connect().execute("CREATE TABLE dead (name)")

def put(job):
    connect().execute("INSERT INTO jobs VALUES (?, 'open', 0, 0, 0, ?)", (job, time.time() - 60))

def fail(con, lease, attempts):
    if attempts < 2:
        retry = "UPDATE jobs SET status = 'open', attempts = attempts + 1, due = :now + 30, alive_at = 0"
        con.execute(f"{retry} WHERE {FENCE}", lease)
        return
    con.execute("BEGIN IMMEDIATE")
    if con.execute(f"DELETE FROM jobs WHERE {FENCE}", lease).rowcount:
        con.execute("INSERT INTO dead VALUES (:job)", lease)
    con.execute("COMMIT")

def attempt(con, job):
    claim = f"UPDATE jobs SET token = token + 1, alive_at = alive_at + 60 WHERE name = :job AND {DUE}"
    claimed = con.execute(claim + " RETURNING token, attempts", {"job": job, "now": time.time()}).fetchall()
    for token, attempts in claimed:
        lease = {"job": job, "token": token, "now": time.time()}
        try:
            did(job)
        except ConnectionError:
            fail(con, lease, attempts)
        else:
            con.execute(f"UPDATE jobs SET status = 'done' WHERE {FENCE}", lease)

def worker():
    con = connect()
    while True:
        for (job,) in con.execute(f"SELECT name FROM jobs WHERE {DUE} ORDER BY name", {"now": time.time()}).fetchall():
            attempt(con, job)
        time.sleep(0.1)
