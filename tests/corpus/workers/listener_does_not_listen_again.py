"""A worker that does not listen again has stalled."""

# /// expect
# ["unanswered[DELETE FROM jobs WHERE #1]"]
# kind = "worker-stalled"
# at = 'cursor.execute("DELETE FROM jobs WHERE name = %s", [job])'
# notes = "had executed LISTEN jobs broke"
# help = "subscribe again"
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
    connect().cursor().execute("INSERT INTO jobs VALUES (%s); NOTIFY jobs", [job])

def listen():
    listener = connect()
    listener.cursor().execute("LISTEN jobs")
    return listener

def worker():
    listener = listen()
    cursor = connect().cursor()
    while True:
        try:
            cursor.execute("SELECT name FROM jobs ORDER BY name")
            for (job,) in cursor.fetchall():
                did(job)
                cursor.execute("DELETE FROM jobs WHERE name = %s", [job])
            select.select([listener], [], [])
            listener.poll()
        except psycopg2.Error:
            listener = connect()
            cursor = connect().cursor()
