"""Check files for a counter in a file, which differ in how they lock it, and in what ``close`` and the exit do."""

COUNTER = """
import atexit, builtins, contextlib, fcntl, os, time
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
"""

FLOCK = """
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
        if file and IS_OURS:
            self.take(file, fcntl.LOCK_UN)
            file.close()
"""
LOCKF = FLOCK.replace("fcntl.flock", "fcntl.lockf")
UNLOCKS_BY_CLOSING = FLOCK.replace("self.take(file, fcntl.LOCK_UN)", "pass")

DIRECTORY = """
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
        if self.owner and IS_OURS:
            self.owner = None
            os.rmdir(self.path)
"""

NO_LOCK = """
class Lock:
    def __init__(self, path): pass
    def acquire(self): pass
    def release(self): pass
"""

CLOSE_RELEASES = """
def close(counter): counter.lock.release()
"""
EXIT_RELEASES = """
def open(path):
    counter = Counter(path)
    atexit.register(counter.lock.release)
    return counter
"""


def locked_counter(lock: str, cleanup: str = "", *, checks_pid: bool = True) -> str:
    """Return the source. Unless the lock ``checks_pid``, a fork can release it for its parent."""
    is_ours = "self.owner == os.getpid()" if checks_pid else "True"
    return COUNTER + lock.replace("IS_OURS", is_ours) + cleanup
