"""A call that hangs after the other has ended is found."""

# /// expect
# ["interleave[short]"]
# patience_s = 1
# kind = "hang"
# function = "add"
# at = "pass"
# reproduction = "not_run"
# ///

import sqlite3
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

def try_to_add(con):
    value = read(con)
    return con.execute("UPDATE counter SET value = ? WHERE value = ?", (value + 1, value)).rowcount

def observe(path):
    return read(open(path))

def add(con):
    if not try_to_add(con):
        while True:
            pass
