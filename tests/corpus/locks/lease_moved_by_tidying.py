"""A call that is killed while it has moved the lease aside loses it."""

# /// expect
# ["kill[tidy]"]
# seed = 1
# effort = 0.2
# kind = "failed-recovery"
# at = 'lock.redis.rename("aside", "stage")'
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
    if lock.redis.exists("stage"):
        lock.redis.rename("stage", "aside")
        lock.redis.rename("aside", "stage")
    lock.redis.delete("tidying")
    return True
