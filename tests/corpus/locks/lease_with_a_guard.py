"""A harmless race is a warning."""

# /// expect
# ["interleave[tidy]"]
# seed = 1
# effort = 0.2
# status = "warning"
# kind = "race-condition"
# at = 'lock.redis.delete("litter", "tidying")'
# clauses = "A call that gives up and changes nothing should be declared as busy."
#
# ["kill[tidy]"]
# seed = 1
# effort = 0.2
# ///

import redis

WAIT = 61

def open(url):
    return redis.Redis.from_url(url).lock("stage", timeout=60, blocking=False, thread_local=False)

def enter(lock):
    return lock.acquire()

def leave(lock):
    lock.release()

def tidy(lock):
    if not lock.redis.set("tidying", 1, nx=True, ex=600):
        return False
    lock.redis.delete("litter", "tidying")
    return True
