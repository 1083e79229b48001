"""A fork that exits keeps the temporary directories of the check file."""

# /// expect
# ["forks[add]"]
# seed = 1
# effort = 0.1
# ///

import atexit, builtins, fcntl, os, shutil, tempfile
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

def add(counter):
    assert os.path.isdir(media.name) and os.path.isdir(templates)
    return counter.add()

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
        if file and self.owner == os.getpid():
            self.take(file, fcntl.LOCK_UN)
            file.close()

media = tempfile.TemporaryDirectory()
templates = tempfile.mkdtemp()
atexit.register(shutil.rmtree, templates)
