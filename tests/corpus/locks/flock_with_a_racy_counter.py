"""The other operations of a file with a lock are checked."""

# /// expect
# ["interleave[increment]"]
# seed = 1
# effort = 0.2
# kind = "race-condition"
# at = 'descriptor = os.open(lock.path + ".count", os.O_CREAT | os.O_WRONLY | os.O_APPEND)'
# difference = "count() returned"
# ///

import fcntl, os

class Lock:
    def __init__(self, path):
        self.path = path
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
            os.close(self.descriptor)
            self.descriptor = None

    close = leave

def open(address): return Lock(address)
def enter(lock): return lock.enter()
def leave(lock): return lock.leave()

def _count(lock):
    return os.stat(lock.path + ".count").st_size if os.path.exists(lock.path + ".count") else 0

def count(lock): return _count(lock)

def increment(lock):
    size = _count(lock)
    descriptor = os.open(lock.path + ".count", os.O_CREAT | os.O_WRONLY | os.O_APPEND)
    os.ftruncate(descriptor, size + 1)
    os.close(descriptor)
