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


async def put(q, job, delay_s=(0, 300)):
    await q.insert_jobs([Job(worker=job, max_attempts=3, scheduled_in=delay_s or None)])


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


async def reject(q, ticket):  # the job returns Cancel
    return bool(await q.ack_jobs([AckAction(ticket, "cancelled")]))


async def snooze(q, ticket):  # the job returns Snooze
    return bool(await q.ack_jobs([AckAction(ticket, "scheduled", attempt_change=-1, schedule_in=17)]))


async def cancel(q, job):  # `Oban.cancel_many_jobs` returns this count, and asks a running job to stop
    for each in await q.all_jobs(["available", "scheduled", "retryable", "executing"]):
        if each.worker == job:
            count, _running = await q.cancel_many_jobs([each.id])
            return count == 1
    return False
