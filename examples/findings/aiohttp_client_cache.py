"""aiohttp-client-cache 0.15: the SQLite backend that stores cached responses."""

from aiohttp_client_cache.backends.sqlite import SQLiteCache


async def open(path: str) -> SQLiteCache:
    return SQLiteCache(path)


async def write(cache: SQLiteCache, value: str) -> None:
    await cache.write("key", value)


async def read(cache: SQLiteCache) -> str | None:
    return await cache.read("key")
