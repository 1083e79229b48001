"""The pause is not blamed if the worker ignores all later jobs."""

# /// expect
# ["enqueued[put paused at INSERT INTO events job #1]"]
# ///

import time
import psycopg
from fencepost import did

def make():
    psycopg.connect(autocommit=True).execute(
        "CREATE TABLE events (id serial, job text); CREATE TABLE cursor AS SELECT 0 AS id"
    )

def put(job):
    with psycopg.connect() as db:
        db.execute("INSERT INTO events (job) VALUES (%s)", [job])

def worker():
    db = psycopg.connect(autocommit=True)
    while True:
        for id, job in db.execute("SELECT * FROM events WHERE id > (SELECT id FROM cursor) ORDER BY id").fetchall():
            did(job)
            db.execute("UPDATE cursor SET id = %s", [id])
        time.sleep(1e8)
