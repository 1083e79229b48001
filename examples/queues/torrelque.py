"""Torrelque 0.9.0: Redis, async. Its claim blocks, and its other calls return nothing."""

from contextlib import suppress

import redis.asyncio
from torrelque import Torrelque, TorrelqueTaskStatus, TorrelqueTimeoutError

from fencepost import QueueGuarantees

MODEL = QueueGuarantees()


async def open(url):
    return Torrelque(redis.asyncio.Redis.from_url(url))


async def close(q):
    await q._client.aclose()


async def put(q, job, delay_s=(0, 300)):
    await q.enqueue({"name": job}, task_timeout=30, delay=delay_s or None)


async def ack(q, id):
    await q.release(id)


async def nack(q, id):
    await q.requeue(id, delay=5)


async def sweep(q):
    await q.sweep()


async def claim(q):
    with suppress(TorrelqueTimeoutError):
        id, task = await q.dequeue(timeout=1)
        return task["name"], id


async def reject(q, ticket):
    await q.release(ticket, result="failed", status=TorrelqueTaskStatus.REJECTED)
