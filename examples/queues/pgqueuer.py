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


async def put(q, job):
    await q.enqueue("work", job.encode())


async def ack(q, job):
    await q.log_jobs([(job, "successful", None)])


async def nack(q, job):
    await q.retry_job(job, timedelta(seconds=5), None)


async def extend(q, job):
    await q.update_heartbeat([job.id])


async def claim(q):
    for job in await q.dequeue(1, {"work": EntrypointExecutionParameter(0)}, uuid4(), None, timedelta(seconds=30)):
        return job.payload.decode(), job
