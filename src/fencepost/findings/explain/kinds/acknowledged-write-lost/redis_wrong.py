import contextlib

import redis


def open(url):
    return redis.Redis.from_url(url, decode_responses=True)


def count(client):
    return client.llen("events")


def record(client, name="login"):
    with contextlib.suppress(redis.RedisError):
        client.rpush("events", name)
