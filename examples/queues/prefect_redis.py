"""prefect-redis 0.3.2: the worker cleanup queue on Redis, async. Its claim also sweeps."""

import os
import tempfile
from uuid import UUID, uuid4

import redis.asyncio

from fencepost import QueueGuarantees

os.environ["PREFECT_HOME"] = tempfile.mkdtemp()  # or the import would create ~/.prefect

from prefect_redis.cleanup_queue import WorkerCleanupQueue

MODEL = QueueGuarantees()
POOL = UUID(int=1)


async def open(url):
    return WorkerCleanupQueue(redis_client=redis.asyncio.Redis.from_url(url, decode_responses=True))


async def close(q):
    await q._redis_client.aclose()


async def ack(q, ticket):
    return (await q.ack(**ticket)).status == "accepted"


async def nack(q, ticket):
    return (await q.release(**ticket, reason="failed")).status == "accepted"


async def extend(q, ticket):
    return (await q.renew(**ticket)).status == "accepted"


async def put(q, job, unique=(False, True)):
    id = uuid4()
    await q.enqueue(
        message_id=id,
        idempotency_key=job if unique else id.hex,
        work_pool_id=POOL,
        kind="cancelling_timeout_teardown.v1",
        target={"name": job},
    )


async def claim(q):
    if found := await q.reserve(work_pool_id=POOL):
        return found.target["name"], {
            "work_pool_id": POOL,
            "message_id": found.message_id,
            "reservation_token": found.reservation_token,
        }
