"""oban 0.7.0: PostgreSQL, async. These are the queries of its producer, its lifeline and its stager."""

from oban._executor import AckAction
from oban._query import Query
from oban.job import Job
from psycopg_pool import AsyncConnectionPool

import fencepost
from fencepost import QueueGuarantees

STORAGE = "postgresql"
MODEL = QueueGuarantees()


@fencepost.setup
async def install(url):
    async with AsyncConnectionPool(url, min_size=1, open=False) as pool:
        await Query(pool).install()


async def open(url):
    pool = AsyncConnectionPool(url, min_size=1, open=False)
    await pool.open(wait=True)
    return Query(pool)


async def close(q):
    await q._pool.close()


async def put(q, job):
    await q.insert_jobs([Job(worker=job, max_attempts=3)])


async def claim(q):
    for job in await q.fetch_jobs(1, "default", "node", "producer"):
        return job.worker, job


async def ack(q, job):
    return bool(await q.ack_jobs([AckAction(job, "completed")]))


async def nack(q, job):
    if job.attempt >= job.max_attempts:
        return bool(await q.ack_jobs([AckAction(job, "discarded")]))
    return bool(await q.ack_jobs([AckAction(job, "retryable", schedule_in=17)]))


async def sweep(q):
    await q.rescue_jobs(300)
    await q.stage_jobs(100, ["default"])
