"""saq 0.26.4: Redis, async. `claim` and `nack` do what its worker does. A job is mutable, so the ticket is a copy."""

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


async def put(q, job):
    await q.enqueue(job, retries=3, timeout=0, heartbeat=30, retry_delay=5)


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
