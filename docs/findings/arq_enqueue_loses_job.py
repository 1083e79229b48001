"""arq 0.28.0: enqueue_job silently drops the job if the connection breaks.

What happens:
    If the connection breaks while `enqueue_job` is watching the job's key, the call returns None without raising an
    error, and the job is not enqueued.

Cause:
    redis-py reports the broken connection as WatchError, which arq interprets as "a job with this ID already exists".

Reproduction:
    This script enqueues 3,000 jobs while repeatedly making the server close its client connections. It counts the
    errors, the None results and the queued jobs. Pass the URL of an empty Redis database as the argument.

Suggested fix:
    Before `return None`, check `await self.exists(job_key)`, and re-raise the error if the key does not exist.
"""

import asyncio
import sys

import redis.asyncio as redis
from arq.connections import RedisSettings, create_pool

JOBS = 3000


async def close_connections(url):
    async with redis.Redis.from_url(url) as con:
        while True:
            await con.client_kill_filter(_type="normal", skipme=True)
            await asyncio.sleep(0.002)


async def main(url):
    pool, results, errors = await create_pool(RedisSettings.from_dsn(url)), [], 0
    closer = asyncio.create_task(close_connections(url))
    for _ in range(JOBS):
        try:
            results.append(await pool.enqueue_job("work"))
        except redis.RedisError:
            errors += 1
    closer.cancel()
    await asyncio.wait([closer])
    print(
        f"{JOBS} calls: {errors} raised, {results.count(None)} returned None, {await pool.zcard('arq:queue')} jobs queued"
    )
    await pool.aclose()


asyncio.run(main(sys.argv[1]))
