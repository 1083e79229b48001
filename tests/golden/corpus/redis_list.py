"""No bug: a reliable list on Redis."""

import redis


def open(url: str) -> redis.Redis:
    return redis.Redis.from_url(url, decode_responses=True)


def put(q: redis.Redis, text: str) -> None:
    q.rpush("jobs", text)


def take(q: redis.Redis) -> str | None:
    return q.lmove("jobs", "doing", "LEFT", "RIGHT")


def done(q: redis.Redis, take: str) -> bool:
    return q.lrem("doing", 1, take) == 1


BACK = "return redis.call('LREM', KEYS[1], 1, ARGV[1]) == 1 and redis.call('RPUSH', KEYS[2], ARGV[1])"


def give_back(q: redis.Redis, take: str) -> None:
    q.eval(BACK, 2, "doing", "jobs", take)


def left(q: redis.Redis) -> int:
    return sum(q.pipeline().llen("jobs").llen("doing").execute())
