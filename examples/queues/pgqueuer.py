"""pgqueuer 1.6.0: PostgreSQL, async. Its calls take batches, here of one, and return nothing."""

from datetime import timedelta
from uuid import uuid4

import asyncpg
from pgqueuer import AsyncpgDriver, Queries
from pgqueuer.ports.repository import EntrypointExecutionParameter

import fencepost
from fencepost import QueueGuarantees

MODEL = QueueGuarantees()


@fencepost.setup
async def install(url):
    await (await open(url)).install()


async def open(url):
    return Queries(AsyncpgDriver(await asyncpg.connect(url)))


async def close(q):
    await q.driver._connection.close()


async def put(q, job, delay_s=(0, 300), unique=(False, True)):
    key = job if unique else None
    await q.enqueue("work", job.encode(), execute_after=timedelta(seconds=delay_s), dedupe_key=key, on_conflict="skip")


async def ack(q, job):
    await q.log_jobs([(job, "successful", None)])


async def nack(q, job):
    await q.retry_job(job, timedelta(seconds=5), None)


async def extend(q, job):
    await q.update_heartbeat([job.id])


async def claim(q, limit=(0, 1)):
    for job in await q.dequeue(1, {"work": EntrypointExecutionParameter(limit)}, uuid4(), None, timedelta(seconds=30)):
        return job.payload.decode(), job


async def hold(q, ticket):  # as its worker does with on_failure="hold"
    await q.log_jobs([(ticket, "failed", None)])


async def cancel(q, job):
    for each in await q.browse_queue(statuses=["queued", "picked"]):
        if each.payload.decode() == job:
            return await q.mark_job_as_cancelled([each.id])
    return False
