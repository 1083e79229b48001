# /// expect
# ["programs[former holder]"]
# seed = 1
# effort = 0.2
# kind = "wrong-result"
# at = 'return bool(vars(self).pop("is_held", False) and self.server.delete("lock"))'
# message = "leave() frees a lock that another client holds"
# ///

import uuid
import redis

WAIT = 2

class Lock:
    def __init__(self, url):
        self.server = redis.Redis.from_url(url)
        self.token = uuid.uuid4().hex

    def enter(self):
        self.is_held = bool(self.server.set("lock", self.token, nx=True, ex=1))
        return self.is_held

    def leave(self):
        return bool(vars(self).pop("is_held", False) and self.server.delete("lock"))

def open(address): return Lock(address)
def enter(lock): return lock.enter()
def leave(lock): return lock.leave()
