"""A job is lost between the two commands of give_back."""

import redis


def open(url: str) -> redis.Redis:
    return redis.Redis.from_url(url, decode_responses=True)


def put(q: redis.Redis, text: str) -> None:
    q.rpush("jobs", text)


def take(q: redis.Redis) -> str | None:
    return q.lmove("jobs", "doing", "LEFT", "RIGHT")


def done(q: redis.Redis, take: str) -> bool:
    return q.lrem("doing", 1, take) == 1


def give_back(q: redis.Redis, take: str) -> None:
    if q.lrem("doing", 1, take):
        q.rpush("jobs", take)


def left(q: redis.Redis) -> int:
    return sum(q.pipeline().llen("jobs").llen("doing").execute())
