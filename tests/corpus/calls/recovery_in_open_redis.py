"""A second process takes a running job away and nothing else is wrong."""

# /// expect
# ["interleave[second open]"]
# kind = "early-recovery"
# function = "open"
# at = "def open(url):"
# help = "ALONE = True"
#
# ["kill[finish]"]
# effort = 0.2
#
# ["interleave[finish]"]
# effort = 0.2
# ///

import redis

def open(url):
    queue = redis.Redis.from_url(url)
    while queue.rpoplpush("printing", "new"): pass
    return queue

def submit(queue): queue.lpush("new", "a")
def take(queue): return queue.rpoplpush("new", "printing")
def finish(queue): return queue.lrem("printing", 1, "a")
