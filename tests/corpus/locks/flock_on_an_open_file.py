"""A call that only uses an open file counts as raced."""

# /// expect
# ["interleave[enter]"]
# seed = 1
# effort = 0.2
# disturbed = ["enter"]
# ///

import fcntl, os

class Lock:
    def __init__(self, path):
        self.descriptor = os.open(path, os.O_CREAT | os.O_RDWR)

    def enter(self):
        try:
            fcntl.flock(self.descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            return False
        return True

    def leave(self):
        fcntl.flock(self.descriptor, fcntl.LOCK_UN)

def open(address): return Lock(address)
def enter(lock): return lock.enter()
def leave(lock): return lock.leave()
