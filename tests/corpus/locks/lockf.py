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

import fcntl, os

class Lock:
    def __init__(self, path):
        self.path = path
        self.descriptor = None

    def enter(self):
        if self.descriptor is None:
            descriptor = os.open(self.path, os.O_CREAT | os.O_RDWR)
            try:
                fcntl.lockf(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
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
