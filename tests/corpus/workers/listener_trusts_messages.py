"""A job that is both found and announced runs twice."""

# /// expect
# ["enqueued[LISTEN jobs #1]"]
# kind = "job-duplicated"
# at = 'listener.cursor().execute("LISTEN jobs")'
# ///

import select
import psycopg2
from fencepost import did

def connect():
    con = psycopg2.connect("")
    con.autocommit = True
    return con

def make():
    connect().cursor().execute("CREATE TABLE jobs (name text)")

def put(job):
    connect().cursor().execute("INSERT INTO jobs VALUES (%s); NOTIFY jobs, %s", [job, job])

def listen():
    listener = connect()
    listener.cursor().execute("LISTEN jobs")
    return listener

def messages(listener):
    while True:
        while listener.notifies:  # one may have come with the response to LISTEN
            yield listener.notifies.pop(0).payload
        select.select([listener], [], [])
        listener.poll()

def drain():
    cursor = connect().cursor()
    while True:
        free = "SELECT name FROM jobs LIMIT 1 FOR UPDATE SKIP LOCKED"
        cursor.execute(f"DELETE FROM jobs WHERE name = ({free}) RETURNING name")
        if not cursor.rowcount:
            return
        did(cursor.fetchone()[0])

def worker():
    listener = listen(); drain()
    for job in messages(listener): did(job)
