"""redis-py 8.2: a list of jobs, accessed through a ``Redis(host, port)`` client."""

from urllib.parse import urlsplit

import redis


def open(url: str) -> redis.Redis:
    parts = urlsplit(url)
    return redis.Redis(parts.hostname, parts.port, int(parts.path[1:] or 0), parts.password, decode_responses=True)


def put(con: redis.Redis, job: str) -> None:
    con.rpush("jobs", job)


def take(con: redis.Redis) -> str | None:
    return con.lpop("jobs")


def count(con: redis.Redis) -> int:
    return con.llen("jobs")
