"""saq 0.26.4: Redis, async. `claim` and `nack` do what its worker does. A job is mutable, so the ticket is a copy."""

import time
from math import ceil

from saq.job import Status
from saq.queue.redis import RedisQueue
from saq.utils import now

from fencepost import QueueGuarantees

STORAGE = "redis"
MODEL = QueueGuarantees()


async def open(url):
    return RedisQueue.from_url(url)


async def close(q):
    await q.disconnect()


async def put(q, job, delay_s=(0, 300), unique=(False, True)):
    key = {"key": job} if unique else {}
    scheduled = delay_s and ceil(time.time() + delay_s)
    await q.enqueue(job, retries=3, timeout=0, heartbeat=30, retry_delay=5, scheduled=scheduled, **key)


async def ack(q, ticket):
    await q.deserialize(ticket).finish(Status.COMPLETE)


async def extend(q, ticket):
    await q.deserialize(ticket).update()


async def claim(q):
    if job := await q.dequeue(0.002):
        await job.update(status=Status.ACTIVE, attempts=job.attempts + 1, started=now())
        return job.function, q.serialize(job)


async def nack(q, ticket):
    job = q.deserialize(ticket)
    await (job.retry("failed") if job.retryable else job.finish(Status.FAILED))


async def sweep(q):
    await q.sweep(lock=1, abort=0.002)
    await q.schedule()


async def cancel(q, job):  # `abort` only tries, unless it leaves the job ABORTED
    async for each in q.iter_jobs([Status.QUEUED, Status.ACTIVE]):
        if each.function == job:
            await each.abort("cancelled")
            return each.status == Status.ABORTED or None
    return False
