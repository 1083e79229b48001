# /// expect
# ["forks[child exits]"]
# seed = 1
# effort = 0.2
# kind = "wrong-result"
# at = "descriptor = os.open(self.path, os.O_CREAT | os.O_RDWR)"
# message = "a forked child that exits changes who holds the lock of its parent"
# ///

import fcntl, os

FORKS = True

class Lock:
    def __init__(self, path):
        self.path = path; import atexit; atexit.register(self.leave)
        self.descriptor = None

    def enter(self):
        if self.descriptor is None:
            descriptor = os.open(self.path, os.O_CREAT | os.O_RDWR)
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except OSError:
                os.close(descriptor)
                return False
            self.descriptor = descriptor
        return True

    def leave(self):
        if self.descriptor is not None:
            fcntl.flock(self.descriptor, fcntl.LOCK_UN); os.close(self.descriptor)
            self.descriptor = None

    close = leave

def open(address): return Lock(address)
def enter(lock): return lock.enter()
def leave(lock): return lock.leave()
