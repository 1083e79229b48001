# /// expect
# ["kill[enter]"]
# seed = 1
# effort = 0.2
# kind = "lock-not-released"
# at = "def enter(server): return bool(server.eval(ENTER, 0))"
# message = "the lock never expires if its holder is killed after enter(), although WAIT is set"
# ///

import redis

WAIT = 60
ENTER = "return tonumber(redis.call('GET', 'n') or 0) < 2 and redis.call('INCR', 'n')"
LEAVE = "if tonumber(redis.call('GET', 'n') or 0) > 0 then redis.call('DECR', 'n') end redis.call('EXPIRE', 'n', 30)"

def open(url): return redis.Redis.from_url(url)
def enter(server): return bool(server.eval(ENTER, 0))
def leave(server): server.eval(LEAVE, 0)
def cache(server): server.set("page", 1, ex=30)
