from uuid import uuid4

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry


def open(url):
    return redis.Redis.from_url(url, retry=Retry(NoBackoff(), retries=3))


def count(client):
    return client.hlen("events")


def record(client):
    client.hset("events", uuid4().hex, "login")
