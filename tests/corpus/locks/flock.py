"""The report shows what a death does and what was not tried."""

# /// expect
# ["answers[all]"]
# seed = 1
# effort = 0.2
# output = ["False                after A.enter(), B.enter()", "True                 after A.enter(), A is killed, B.enter()"]
#
# ["power_cut[all]"]
# seed = 1
# effort = 0.2
# status = "skipped"
# message = "it cannot check a lock that a handle holds between calls"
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
