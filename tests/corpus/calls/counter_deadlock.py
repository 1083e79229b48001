"""A deadlock is a finding."""

# /// expect
# ["interleave[short]"]
# patience_s = 1
# kind = "hang"
# at = "fcntl.flock(second, fcntl.LOCK_EX)"
# message = "wait for each other's locks"
# ///

import builtins, fcntl, sqlite3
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

def observe(path):
    return read(open(path))

def add(con):
    names = ["a", "b"] if read(con) % 2 else ["b", "a"]
    with builtins.open(con.path + names[0], "a") as first, builtins.open(con.path + names[1], "a") as second:
        con.execute("UPDATE counter SET value = value + 1")
        fcntl.flock(first, fcntl.LOCK_EX)
        fcntl.flock(second, fcntl.LOCK_EX)
