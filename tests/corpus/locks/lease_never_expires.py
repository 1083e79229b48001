# /// expect
# ["kill[enter]"]
# seed = 1
# effort = 0.2
# kind = "lock-not-released"
# at = 'return bool(self.server.set("lock", self.token, nx=True))'
# message = "the lock never expires if its holder is killed after enter(), although WAIT is set"
# ///

import uuid
import redis

WAIT = 2

class Lock:
    def __init__(self, url):
        self.server = redis.Redis.from_url(url)
        self.token = uuid.uuid4().hex

    def enter(self):
        return bool(self.server.set("lock", self.token, nx=True))

    def leave(self):
        return bool(self.server.eval(
            "return redis.call('GET', 'lock') == ARGV[1] and redis.call('DEL', 'lock')", 0, self.token))

def open(address): return Lock(address)
def enter(lock): return lock.enter()
def leave(lock): return lock.leave()
