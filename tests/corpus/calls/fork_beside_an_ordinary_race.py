"""A race that needs no fork is not blamed on one."""

# /// expect
# ["forks[exit in the middle]"]
# seed = 1
# effort = 0.2
# ///

import os
from pathlib import Path

FORKS = THREADS = True

class Counter:
    def __init__(self, path):
        self.file = Path(path)
        self.lock = Lock(path + ".lock")

    def read(self):
        return int(self.file.read_text()) if self.file.exists() else 0

    def add(self):
        self.lock.acquire()
        try:
            number = self.read() + 1
            self.file.with_suffix(".new").write_text(str(number))
            os.replace(self.file.with_suffix(".new"), self.file)
            return number
        finally:
            self.lock.release()

def open(path): return Counter(path)
def add(counter): return counter.add()
def read(counter): return counter.read()

class Lock:
    def __init__(self, path): pass
    def acquire(self): pass
    def release(self): pass
