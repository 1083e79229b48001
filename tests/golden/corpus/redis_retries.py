"""A command whose answer is lost is sent twice."""

import redis


def open(url):
    return redis.Redis.from_url(url)


def put(q):
    try:
        q.rpush("jobs", "x")
    except redis.ConnectionError:
        q.rpush("jobs", "x")


def left(q):
    return q.llen("jobs")
