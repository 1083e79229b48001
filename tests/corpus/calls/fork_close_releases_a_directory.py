"""A fork that releases the lock of its parent is found."""

# /// expect
# ["forks[exit in the middle]"]
# seed = 1
# effort = 0.2
# kind = "race-condition"
# at = "os.rmdir(self.path)"
# message = "add() is not safe if a forked child closes the handle in the middle of it"
# timeline = "in the child: delete if empty: data.lock"
# ///

import contextlib, os, time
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
    def __init__(self, path):
        self.path, self.owner = path, None

    def acquire(self):
        for _ in range(5):
            with contextlib.suppress(FileExistsError):
                os.mkdir(self.path)
                self.owner = os.getpid()
                return
            time.sleep(0.001)
        raise RuntimeError("no turn")

    def release(self):
        if self.owner and True:
            self.owner = None
            os.rmdir(self.path)

def close(counter): counter.lock.release()
