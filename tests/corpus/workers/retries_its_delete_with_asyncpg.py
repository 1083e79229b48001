"""A lost result raises the error of the driver."""

# /// expect
# ["unanswered[DELETE FROM jobs WHERE #2]"]
# kind = "job-duplicated"
# at = "await run_asyncpg(f\"DELETE FROM jobs WHERE name = '{job[0]}'\")"
# message = "job 'b' runs twice if the connection breaks before the response to DELETE arrives"
# ///

import asyncpg
from fencepost import did

PROMISE = "exactly once"

async def run_asyncpg(sql):
    con = await asyncpg.connect()
    return await con.fetchrow(sql)

async def make():
    await run_asyncpg("CREATE TABLE jobs (name text)")

async def put(job):
    await run_asyncpg(f"INSERT INTO jobs VALUES ('{job}')")

async def worker():  # after an error it runs the job again, although the first attempt has succeeded
    while job := await run_asyncpg("SELECT name FROM jobs ORDER BY name"):
        for _ in range(2):
            did(job[0])
            try:
                await run_asyncpg(f"DELETE FROM jobs WHERE name = '{job[0]}'")
                break
            except asyncpg.PostgresConnectionError:
                pass
