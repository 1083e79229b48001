"""A fork never gets a lock that another thread was holding."""

# /// expect
# ["forks[in the middle]"]
# seed = 1
# effort = 0.2
# patience_s = 1
# kind = "hang"
# at = 'value = self.con.execute("SELECT value FROM counter").fetchone()[0]'
# message = "add() hangs in a forked process, although no call is running in its parent"
# reproducer = "copied_within(process_a, "
# ///

import sqlite3, threading

class Counter:
    def __init__(self, path):
        self.lock = threading.Lock()
        self.con = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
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
FORKS = True
