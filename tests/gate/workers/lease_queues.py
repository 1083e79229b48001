"""Check files for small lease queues: three with a whole worker, and two with plain calls. All are correct."""

SQL_WORKER = """
import time
from fencepost import did

LEASE_S = 61
ATTEMPTS = 2
FENCE = "token = {token}"

def make():
    _run("CREATE TABLE jobs (name text, state text, owner text, token int, failures int, until float)")

def put(job):
    _run(f"INSERT INTO jobs VALUES ('{job}', 'new', NULL, 0, 0, 0)")

def _claim():
    due = f"state IN ('new', 'running') AND until < {time.time()}"
    return _run(f'''
        UPDATE jobs SET state = 'running', owner = 'host', token = token + 1, until = {time.time() + 60}
        WHERE name = (SELECT min(name) FROM jobs WHERE {due}) AND {due} RETURNING name, token, failures''')

def worker():
    while True:
        for job, token, failures in _claim():
            held = f"name = '{job}' AND " + FENCE.format(token=token)
            try:
                did(job)
            except ConnectionError:
                state = "new" if failures + 1 < ATTEMPTS else "failed"
                release = "owner = NULL, until = 0, failures = failures + 1"
                _run(f"UPDATE jobs SET state = '{state}', {release} WHERE {held}")
            else:
                _run(f"UPDATE jobs SET state = 'done', owner = NULL WHERE {held}")
        time.sleep(0.2)
"""

SQLITE_WORKER = f"""{SQL_WORKER}
import sqlite3
def _run(sql): return sqlite3.connect("jobs.db", isolation_level=None).execute(sql).fetchall()
"""

POSTGRES_WORKER = f"""{SQL_WORKER}
import functools, psycopg
_connect = functools.cache(lambda: psycopg.connect(autocommit=True))
def _run(sql):
    cursor = _connect().execute(sql)
    return cursor.fetchall() if cursor.description else []
"""

REDIS_WORKER = """
import os, time, redis
from fencepost import did

LEASE_S = 61
CLAIM = '''local job = redis.call('ZRANGEBYSCORE', 'due', 0, ARGV[1])[1]
if not job then return nil end
redis.call('ZADD', 'due', ARGV[1] + 60, job)
return {job, redis.call('HINCRBY', 'tokens', job, 1)}'''
FINISH = '''if redis.call('HGET', 'tokens', ARGV[1]) ~= ARGV[2] then return 0 end
redis.call('ZREM', 'due', ARGV[1])
return redis.call('HSET', 'results', ARGV[1], ARGV[3])'''

def _connect(): return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)

def put(job): _connect().zadd("due", {job: 0})

def worker():
    queue = _connect()
    while True:
        if lease := queue.eval(CLAIM, 0, time.time()):
            try:
                did(lease[0])
            except ConnectionError:
                queue.eval(FINISH, 0, *lease, "failed")
            else:
                queue.eval(FINISH, 0, *lease, "done")
        time.sleep(0.2)
"""

ASYNC_ORDERS = """
import asyncio, sqlite3, time

async def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS orders (dish, placed_at)")
    return con

async def place(con, dish: str):
    con.execute("INSERT INTO orders VALUES (?, ?)", (dish, time.time()))
    await asyncio.sleep(0)

async def claim(con):
    oldest = "SELECT rowid FROM orders ORDER BY placed_at, dish LIMIT 1"
    await asyncio.sleep(0)
    return con.execute(f"DELETE FROM orders WHERE rowid = ({oldest}) RETURNING dish").fetchall()
"""
"""Serves the oldest order first, so no two calls may read the same time."""

SWEPT_JOB = """
import sqlite3, time

WAIT = 61

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS job AS SELECT 'new' AS state, 0 AS token, 0 AS until")
    return con

def claim(con):
    sql = "UPDATE job SET state = 'running', token = token + 1, until = ? WHERE state = 'new' RETURNING token"
    return next(iter(con.execute(sql, (time.time() + 60,)).fetchall()), [None])[0]

def heartbeat(con, claim):
    held = f"state = 'running' AND token = {claim}"
    if not con.execute(f"SELECT 1 FROM job WHERE {held}").fetchall():
        return 0
    return con.execute(f"UPDATE job SET state = 'running', until = ? WHERE {held}", (time.time() + 60,)).rowcount

def finish(con, claim):
    return con.execute("UPDATE job SET state = 'done' WHERE state = 'running' AND token = ?", (claim,)).rowcount

def sweep(con):
    expired = f"state = 'running' AND until < {time.time()}"
    if not con.execute(f"SELECT 1 FROM job WHERE {expired}").fetchall():
        return 0
    return con.execute(f"UPDATE job SET state = 'new' WHERE {expired}").rowcount
"""
"""One job, whose lease ends when a sweeper finds it expired."""
