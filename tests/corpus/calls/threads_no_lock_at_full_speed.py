"""Without a second idle CPU, the other thread runs only while this one blocks, so it blocks after its read."""

# /// expect
# ["threads[full speed]"]
# seed = 1
# kind = "race-condition"
# ///

import contextlib, sqlite3, threading

class Counter:
    def __init__(self, path):
        self.lock = contextlib.nullcontext()
        self.con = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
        self.con.execute("CREATE TABLE IF NOT EXISTS counter (id INTEGER PRIMARY KEY, value)")
        self.con.execute("INSERT OR IGNORE INTO counter VALUES (1, 0)")

    def add(self, number):
        with self.lock:
            value = self.con.execute("SELECT value FROM counter").fetchone()[0]; threading.Event().wait(0.01)
            self.con.execute("UPDATE counter SET value = ?", (value + number,))
            return value + number

def open(path):
    return Counter(path)

def add(counter, number: int):
    return counter.add(number)

def close(counter):
    counter.con.close()

THREADS = True
