# /// expect
# ["kill[enter]"]
# seed = 1
# effort = 0.2
# kind = "lock-not-released"
# at = 'with self.path.open("x") as file:'
# message = "enter() leaves a lock that nobody can release if its process is killed"
# ///

import os, pathlib, time

class Lock:
    def __init__(self, path):
        self.path = pathlib.Path(path)
        self.is_held = False
        self.empty_since = None

    def is_stale(self):
        if pid := self.path.read_text():
            return not os.path.exists("/proc/" + pid)
        self.empty_since = self.empty_since or time.monotonic()
        return False

    def enter(self):
        if self.path.exists():
            if not self.is_stale():
                return False
            self.path.unlink()
        with self.path.open("x") as file:
            file.write(str(os.getpid()))
        self.is_held = True
        return True

    def leave(self):
        if self.is_held:
            self.path.unlink()
            self.is_held = False

def open(address): return Lock(address)
def enter(lock): return lock.enter()
def leave(lock): return lock.leave()
