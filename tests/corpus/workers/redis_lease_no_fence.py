# /// expect
# ["held_up[a failed job]"]
# kind = "stale-write"
# at = 'queue.eval(FINISH, 0, *lease, "failed")'
# reproduction = "not_run"
# ///

import os, time
import redis
from fencepost import did

LEASE_S = 61

CLAIM = '''local job = redis.call('ZRANGEBYSCORE', 'due', 0, ARGV[1])[1]
if not job then return nil end
redis.call('ZADD', 'due', ARGV[1] + 60, job)
return {job, redis.call('HINCRBY', 'tokens', job, 1)}'''

FINISH = '''if false then return 0 end
redis.call('ZREM', 'due', ARGV[1])
return redis.call('HSET', 'results', ARGV[1], ARGV[3])'''

def _connect(): return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)

def put(job): _connect().zadd("due", {job: 0})

def worker():
    queue = _connect()
    while True:
        if lease := queue.eval(CLAIM, 0, time.time()):
            try:
                did(lease[0])
            except ConnectionError:
                queue.eval(FINISH, 0, *lease, "failed")
            else:
                queue.eval(FINISH, 0, *lease, "done")
        time.sleep(0.2)
