"""A lock in memory does not hide a race between processes."""

# /// expect
# ["interleave[short]"]
# seed = 1
# kind = "lost-update"
# at = 'con.execute("UPDATE counter SET value = ?", (read(con) + 1,))'
# ///

import sqlite3, threading
from fencepost import Call, Model

class Counter(Model):
    empty = 0

    def actions(self, state):
        if state < 4:
            yield Call("add")

    def add(self, state):
        return state + 1, None

MODEL = Counter()

class Connection(sqlite3.Connection):
    path = ""

def open(path):
    con = sqlite3.connect(path, isolation_level=None, factory=Connection)
    con.execute("CREATE TABLE IF NOT EXISTS counter (id INTEGER PRIMARY KEY, value)")
    con.execute("INSERT OR IGNORE INTO counter VALUES (1, 0)")
    con.path = path
    return con

def read(con):
    return con.execute("SELECT value FROM counter").fetchall()[0][0]

def read_then_write(con):
    con.execute("UPDATE counter SET value = ?", (read(con) + 1,))

def observe(path):
    return read(open(path))

LOCK = threading.Lock()

def add(con):
    with LOCK:
        read_then_write(con)
