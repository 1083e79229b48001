"""A lost result raises the error of the driver."""

# /// expect
# ["unanswered[DELETE FROM jobs WHERE #2]"]
# kind = "job-duplicated"
# at = "await run_psycopg(f\"DELETE FROM jobs WHERE name = '{job[0]}'\")"
# message = "job 'b' runs twice if the connection breaks before the response to DELETE arrives"
# ///

import psycopg
from fencepost import did

PROMISE = "exactly once"

async def run_psycopg(sql):
    async with await psycopg.AsyncConnection.connect(autocommit=True) as con:
        cursor = await con.execute(sql)
        return await cursor.fetchone() if cursor.description else None

async def make():
    await run_psycopg("CREATE TABLE jobs (name text)")

async def put(job):
    await run_psycopg(f"INSERT INTO jobs VALUES ('{job}')")

async def worker():  # after an error it runs the job again, although the first attempt has succeeded
    while job := await run_psycopg("SELECT name FROM jobs ORDER BY name"):
        for _ in range(2):
            did(job[0])
            try:
                await run_psycopg(f"DELETE FROM jobs WHERE name = '{job[0]}'")
                break
            except psycopg.OperationalError:
                pass
