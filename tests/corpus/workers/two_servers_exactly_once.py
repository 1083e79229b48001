"""The reproducer of a worker with two servers shows the bug."""

# /// expect
# ["killed[did a #1]"]
# kind = "job-duplicated"
# at = "did(name)"
# ///

import os, time
import psycopg, redis
from fencepost import did

def sql(statement, *values):
    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as con:
        cursor = con.execute(statement, values)
        return cursor.fetchall() if cursor.description else None

def make():
    sql("CREATE TABLE jobs (id serial, name text, state text DEFAULT 'open')")

def put(job):
    [(id,)] = sql("INSERT INTO jobs (name) VALUES (%s) RETURNING id", job)
    redis.Redis.from_url(os.environ["REDIS_URL"]).rpush("ready", id)

def worker():
    server = redis.Redis.from_url(os.environ["REDIS_URL"])
    for (id,) in sql("SELECT id FROM jobs WHERE state = 'open'"):
        server.rpush("ready", id)
    while True:
        if id := server.lpop("ready"):
            for (name,) in sql("SELECT name FROM jobs WHERE id = %s AND state = 'open'", int(id)):
                did(name)
                sql("UPDATE jobs SET state = 'done' WHERE id = %s", int(id))
        time.sleep(0.05)

PROMISE = {"killed": "exactly once"}
