# /// expect
# ["interleave[leave]"]
# seed = 1
# effort = 0.2
# kind = "check-then-act"
# at = 'return bool(self.server.get("lock") == self.token.encode() and self.server.delete("lock"))'
# message = "leave() checks the key 'lock' and then writes, but a concurrent enter() changes it in between"
# ///

import uuid
import redis

WAIT = 2

class Lock:
    def __init__(self, url):
        self.server = redis.Redis.from_url(url)
        self.token = uuid.uuid4().hex

    def enter(self):
        return bool(self.server.set("lock", self.token, nx=True, ex=1))

    def leave(self):
        return bool(self.server.get("lock") == self.token.encode() and self.server.delete("lock"))

def open(address): return Lock(address)
def enter(lock): return lock.enter()
def leave(lock): return lock.leave()
