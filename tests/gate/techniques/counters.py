"""A check file without a model, whose ``add`` reads and then writes on a connection that threads can share."""


def counter(*, lock: str = "threading.Lock()", check_same_thread: bool = False) -> str:
    """Return its source, which is thread-safe with the defaults. It sets neither ``THREADS`` nor ``FORKS``."""
    return f"""
import contextlib, sqlite3, threading

class Counter:
    def __init__(self, path):
        self.lock = {lock}
        self.con = sqlite3.connect(path, isolation_level=None, check_same_thread={check_same_thread})
        self.con.execute("CREATE TABLE IF NOT EXISTS counter (id INTEGER PRIMARY KEY, value)")
        self.con.execute("INSERT OR IGNORE INTO counter VALUES (1, 0)")

    def add(self, number):
        with self.lock:
            value = self.con.execute("SELECT value FROM counter").fetchone()[0]
            self.con.execute("UPDATE counter SET value = ?", (value + number,))
            return value + number

def open(path):
    return Counter(path)

def add(counter, number: int):
    return counter.add(number)

def close(counter):
    counter.con.close()
"""  # noqa: S608 - the arguments go into Python, not into SQL
