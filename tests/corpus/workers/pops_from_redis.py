"""A popped job is lost with the result of the command."""

# /// expect
# ["unanswered[BLPOP jobs #1]"]
# kind = "job-lost"
# at = 'if job := queue.blpop("jobs", timeout=1):'
# reproduction = "not_run"
# message = "job 'a' is lost if the connection breaks before the response to BLPOP arrives"
# ///

import os
import redis
from fencepost import did

def connect():
    return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)

def put(job):
    connect().rpush("jobs", job)

def worker():
    queue = connect()
    while True:
        try:
            if job := queue.blpop("jobs", timeout=1):
                did(job[1])
        except redis.ConnectionError:
            pass
