"""A flag is ordinary data unless it fails to expire as it should."""

# /// expect
# ["answers[all]"]
# seed = 1
# effort = 0.2
# omits = { output = "is killed" }
# ///

import redis

WAIT = 60

def open(url): return redis.Redis.from_url(url)
def enter(server): return bool(server.set("lock", 1, nx=True))
def leave(server): server.delete("lock")
def is_taken(server): return server.exists("lock")
def cache(server): server.set("page", 1, ex=30)
