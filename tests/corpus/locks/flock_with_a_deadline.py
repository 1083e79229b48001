# /// expect
# ["interleave[leave]"]
# seed = 1
# effort = 0.2
# ///

import fcntl, os, time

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

def enter(lock):
    deadline = time.time() + 0
    while not lock.enter():
        if time.time() > deadline:
            return False
    return True

def leave(lock): return lock.leave()
