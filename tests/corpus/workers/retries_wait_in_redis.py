"""A leap over a backoff expires no socket timeout."""

# /// expect
# ["killed[a failed job]"]
# kind = "job-lost"
# at = 'client.zrem("jobs", job)'
# reproduction = "not_run"
# message = "job 'a' is lost if it raises 5 times"
# ///

import os, time
import redis
from fencepost import did

LEASE_S = 61

CLAIM = '''local job = redis.call('ZRANGEBYSCORE', 'jobs', 0, ARGV[1], 'LIMIT', 0, 1)[1]
if job then redis.call('ZADD', 'jobs', ARGV[1] + 30, job) end
return job'''

def connect():
    return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True, socket_timeout=5)

def put(job):
    connect().zadd("jobs", {job: 0})

def worker():
    client = connect()
    while True:
        if job := client.eval(CLAIM, 0, time.time()):
            try:
                did(job)
            except ConnectionError:
                if client.hincrby("failures", job) < 5:
                    continue
                client.zrem("jobs", job)
                client.rpush("dead", job)
            client.zrem("jobs", job)
        client.blpop("wake", 1)
