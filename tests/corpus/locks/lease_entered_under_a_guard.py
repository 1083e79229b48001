"""A guard may expire beside a holder that keeps its lock."""

# /// expect
# ["kill[enter]"]
# seed = 1
# effort = 0.2
# ///

import redis

WAIT = 61

def open(url):
    return redis.Redis.from_url(url).lock("stage", timeout=60, blocking=False, thread_local=False)

def enter(lock):
    if not lock.redis.set("entering", 1, nx=True, ex=5):
        return False
    is_granted = lock.acquire()
    lock.redis.delete("entering")
    return is_granted

def leave(lock):
    lock.release()

def tidy(lock):
    if not lock.redis.set("tidying", 1, nx=True, ex=600):
        return False
    lock.redis.delete("litter", "tidying")
    return True
