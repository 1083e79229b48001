# /// expect
# ["kill[enter]"]
# seed = 1
# effort = 0.2
# kind = "lock-not-released"
# at = 'def enter(server): return bool(server.set("lock", 1, nx=True))'
# message = "the lock never expires if its holder is killed after enter(), although WAIT is set"
# ///

import redis

WAIT = 60

def open(url): return redis.Redis.from_url(url)
def enter(server): return bool(server.set("lock", 1, nx=True))
def leave(server): server.delete("lock")
def is_taken(server): return server.exists("lock")
