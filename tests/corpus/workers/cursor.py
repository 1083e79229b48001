"""A cursor moves past a row that commits late."""

# /// expect
# ["enqueued[put paused at INSERT INTO events job #1]"]
# kind = "job-lost"
# function = "put"
# at = 'db.execute("INSERT INTO events (job) VALUES (%s)", [job])'
# message = "job 'e' is lost if its producer is paused just after executing INSERT, while another job is enqueued"
# timeline = ["producer 1: put('e')", "producer 1: paused by SIGSTOP", "producer 2: put('f')", "worker 1: completes job 'f'", "producer 1: resumes"]
# help = "cursor"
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
        time.sleep(0.1)
