"""A handle that refuses a second thread is skipped."""

# /// expect
# ["threads[add]"]
# seed = 1
# status = "skipped"
# message = "the handle cannot be used from a second thread"
# ///

import contextlib, sqlite3

class Counter:
    def __init__(self, path):
        self.lock = contextlib.nullcontext()
        self.con = sqlite3.connect(path, isolation_level=None, check_same_thread=True)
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

THREADS = True
