"""A fork that waits for its turn and releases only its own lock passes."""

# /// expect
# ["forks[at the same time]"]
# seed = 1
# effort = 0.2
# counts = { "copies of the process" = 1 }
#
# ["forks[in the middle]"]
# seed = 1
# effort = 0.2
# counts = { "copies of the process" = 1 }
#
# ["forks[exit in the middle]"]
# seed = 1
# effort = 0.2
# counts = { "copies of the process" = 1 }
# ///

import atexit, contextlib, os, time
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
        if self.owner and self.owner == os.getpid():
            self.owner = None
            os.rmdir(self.path)

def close(counter): counter.lock.release()
