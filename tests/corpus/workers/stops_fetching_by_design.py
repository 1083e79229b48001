"""A worker is not blamed for a pause."""

# /// expect
# ["unanswered[LREM jobs b #1]"]
# ///

import os, time
import redis
from fencepost import did

def connect():
    return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)

def put(job):
    connect().rpush("jobs", job)

def worker():
    queue = connect()
    while queue.llen('jobs'):
        try:
            if job := queue.lindex("jobs", 0):
                did(job)
                queue.lrem("jobs", 1, job)
            else:
                time.sleep(1)
        except redis.ConnectionError:
            time.sleep(0)
    time.sleep(1e8)
