# /// expect
# ["kill[enter]"]
# seed = 1
# effort = 0.2
# kind = "lock-not-released"
# at = "os.close(os.open(self.path, os.O_CREAT | os.O_EXCL))"
# message = "the lock never expires if its holder is killed after enter(), although WAIT is set"
# ///

import os

WAIT = 60

class Lock:
    def __init__(self, path):
        self.path = path
        self.is_held = False

    def enter(self):
        try:
            os.close(os.open(self.path, os.O_CREAT | os.O_EXCL))
        except FileExistsError:
            return False
        self.is_held = True
        return True

    def leave(self):
        if self.is_held:
            os.unlink(self.path)
            self.is_held = False

def open(address): return Lock(address)
def enter(lock): return lock.enter()
def leave(lock): return lock.leave()
