import asyncio

import redis.asyncio


async def open(url):
    return redis.asyncio.Redis.from_url(url)


async def count(client):
    return await client.llen("events")


async def record(client, name="login"):
    progress = asyncio.create_task(_show_progress())
    try:
        await client.rpush("events", name)
    finally:
        progress.cancel()


async def _show_progress():
    while True:
        await asyncio.sleep(60)
        print("still working")
