"""A dead letter in a stream is owed."""

# /// expect
# ["killed[a failed job]"]
# kind = "job-lost"
# at = 'client.xack("jobs", "all", id); client.pipeline().xadd("dead", fields).set(f"end:{id}",'
# reproduction = "not_run"
# ///

import os, time
import redis
from fencepost import did

LEASE_S = 61

def connect():
    return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)

def make():
    connect().xgroup_create("jobs", "all", id="0", mkstream=True)

def put(job):
    connect().xadd("jobs", {"name": job})

def worker():
    client, me = connect(), str(os.getpid())
    while True:
        messages = client.xautoclaim("jobs", "all", me, 60_000, count=1)[1]
        for _, new in [] if messages else client.xreadgroup("all", me, {"jobs": ">"}, count=1):
            messages = new
        for id, fields in messages:
            try:
                did(fields["name"])
            except ConnectionError:
                client.xack("jobs", "all", id); client.pipeline().xadd("dead", fields).set(f"end:{id}", "no", 10**6).execute()
            else:
                client.pipeline().xack("jobs", "all", id).set(f"end:{id}", "yes", 10**6).execute()
        time.sleep(0.05)
