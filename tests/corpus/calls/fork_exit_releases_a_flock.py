"""A fork that releases the lock of its parent is found."""

# /// expect
# ["forks[exit in the middle]"]
# seed = 1
# effort = 0.2
# kind = "race-condition"
# at = "self.take(file, fcntl.LOCK_UN)"
# message = "add() is not safe if a forked child exits in the middle of it"
# timeline = "in the child: unlock a file"
# ///

import atexit, builtins, fcntl, os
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

def open(path):
    counter = Counter(path)
    atexit.register(counter.lock.release)
    return counter

def add(counter): return counter.add()
def read(counter): return counter.read()

class Lock:
    take = staticmethod(fcntl.flock)

    def __init__(self, path):
        self.path, self.file, self.owner = path, None, None

    def acquire(self):
        file = builtins.open(self.path, "w")
        self.take(file, fcntl.LOCK_EX)
        self.file, self.owner = file, os.getpid()

    def release(self):
        file, self.file = self.file, None
        if file and True:
            self.take(file, fcntl.LOCK_UN)
            file.close()
