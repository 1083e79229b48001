# /// expect
# ["interleave[leave]"]
# seed = 1
# effort = 0.2
#
# ["kill[enter]"]
# seed = 1
# effort = 0.2
#
# ["programs[former holder]"]
# seed = 1
# effort = 0.2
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
        return bool(self.server.eval(
            "return redis.call('GET', 'lock') == ARGV[1] and redis.call('DEL', 'lock')", 0, self.token))

def open(address): return Lock(address)
def enter(lock): return lock.enter()
def leave(lock): return lock.leave()
