"""A job that is announced before it is written needs no second producer."""

# /// expect
# ["enqueued[put paused at RPUSH jobs e #1]"]
# kind = "job-lost"
# at = 'connect().rpush("jobs", job)'
# message = "job 'e' is lost if its producer is paused just after sending RPUSH"
# timeline = "GET payload:e"
# help = "announce it last"
# ///

import os
import redis
from fencepost import did

def connect():
    return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)

def put(job):
    connect().rpush("jobs", job)
    connect().set(f"payload:{job}", job)

def worker():
    queue = connect()
    while True:
        if (entry := queue.blpop("jobs", timeout=1)) and (job := queue.get(f"payload:{entry[1]}")):
            did(job)
