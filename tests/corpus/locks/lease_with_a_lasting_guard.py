"""A call that is killed while it holds a guard without an expiry keeps the others out."""

# /// expect
# ["kill[tidy]"]
# seed = 1
# effort = 0.2
# kind = "failed-recovery"
# at = 'lock.redis.delete("litter", "tidying")'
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
    if not lock.redis.set("tidying", 1, nx=True):
        return False
    lock.redis.delete("litter", "tidying")
    return True
