"""A reproducer is confirmed on a server."""

# /// expect
# ["together[1]"]
# kind = "process-exit"
# ///

import os
import redis
from fencepost import did

def connect():
    return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)

def put(job):
    connect().rpush("jobs", job)

def worker():
    queue = connect(); open('only one worker', 'x')
    while True:
        try:
            if job := queue.blpop("jobs", timeout=1):
                did(job[1])
        except redis.ConnectionError:
            pass
