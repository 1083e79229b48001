"""A worker may take a few seconds to recover a job."""

# /// expect
# ["stopped[the start of job a #1]"]
# counts = { "workers disturbed" = 1 }
# ///

import os, select
import psutil, redis
from fencepost import did

def connect():
    return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)

def put(job):
    connect().rpush("jobs", job)

def worker():
    queue = connect()
    mine = f"of {os.getpid()}"
    while True:
        while job := queue.lmove("jobs", mine):
            did(job)
            queue.rpop(mine)
        select.select([], [], [], 6)
        for key in queue.keys("of *"):  # only now does it look for the jobs of dead workers
            if not psutil.pid_exists(int(key[3:])):
                queue.lmove(key, "jobs")
