"""A slow job is protected. The high effort lets even a busy machine get to the end of the lease."""

# /// expect
# ["slow[the start of job a #1]"]
# effort = 10
# counts = { "seconds of a slow job" = 56 }
# ///

import asyncio, sqlite3, time
from fencepost import did

LEASE_S = 60
PROMISE = 'exactly once'

def execute(sql, *values):
    con = sqlite3.connect("queue.db", isolation_level=None, timeout=60)
    con.execute("PRAGMA synchronous = OFF")
    return con.execute(sql, values).fetchall()

def make():
    execute("CREATE TABLE jobs (name, due)")

def put(job):
    execute("INSERT INTO jobs VALUES (?, 0)", job)

def renew(job):
    execute("UPDATE jobs SET due = ? WHERE name = ?", time.time() + LEASE_S, job)

def worker():
    claim = "UPDATE jobs SET due = ? WHERE name = (SELECT min(name) FROM jobs WHERE due < ?) RETURNING name"
    while True:
        for (job,) in execute(claim, time.time() + LEASE_S, time.time()):
            try:
                run(job)
            except TimeoutError:
                continue
            execute("DELETE FROM jobs WHERE name = ?", job)
        time.sleep(1)

async def beat(job):
    while True:
        await asyncio.sleep(LEASE_S / 2)
        renew(job)

def send(job):
    did(job)

async def handle(job):
    heartbeat = asyncio.create_task(beat(job))
    await asyncio.sleep(0)
    await asyncio.to_thread(send, job)

def run(job):
    asyncio.run(handle(job))
