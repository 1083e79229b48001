# /// expect
# ["interleave[enter]"]
# seed = 1
# effort = 0.2
# kind = "race-condition"
# at = "os.close(os.open(self.path, os.O_CREAT))"
# message = "concurrent calls of enter() let two clients hold the lock at once"
# ///

import os

class Lock:
    def __init__(self, path):
        self.path = path
        self.is_held = False

    def enter(self):
        if os.path.exists(self.path):
            return False
        try:
            os.close(os.open(self.path, os.O_CREAT))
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
