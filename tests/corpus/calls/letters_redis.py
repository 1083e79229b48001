"""A process that starts meanwhile takes the work away."""

# /// expect
# ["interleave[send]"]
# seed = 1
# effort = 0.1
# kind = "early-recovery"
# function = "open"
# at = 'while outbox.rpoplpush("sending", "new"): pass'
# ///

import redis

def open(url):
    outbox = redis.Redis.from_url(url)
    while outbox.rpoplpush("sending", "new"): pass
    return outbox

def add(outbox): outbox.lpush("new", "a")

def send(outbox):
    if letter := outbox.rpoplpush("new", "sending"):
        outbox.lrem("sending", 1, letter)
        return letter
