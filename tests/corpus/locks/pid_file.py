"""A kill can leave its file without a process id. A client removes such a file once it has seen it for a minute."""

# /// expect
# ["kill[enter]"]
# seed = 1
# effort = 0.2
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
        return time.monotonic() - self.empty_since > 60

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
