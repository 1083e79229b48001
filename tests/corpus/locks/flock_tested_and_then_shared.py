# /// expect
# ["interleave[enter]"]
# seed = 1
# effort = 0.2
# kind = "race-condition"
# at = "self.leave(); fcntl.flock(self.descriptor, fcntl.LOCK_SH)"
# message = "concurrent calls of enter() let two clients hold the lock at once"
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
        self.leave(); fcntl.flock(self.descriptor, fcntl.LOCK_SH)
        return True

    def leave(self):
        fcntl.flock(self.descriptor, fcntl.LOCK_UN)

def open(address): return Lock(address)
def enter(lock): return lock.enter()
def leave(lock): return lock.leave()
