"""A hidden effect of a read is found."""

# /// expect
# ["replay[1-of-12]"]
# kind = "wrong-result"
# at = 'con.execute("INSERT INTO log VALUES (?)", ("lost" if looks else "add",))'
# difference = "afterwards, the state is 0; expected 1"
# ///

import sqlite3
from fencepost import Call, Model

class Counter(Model):
    empty = 0

    def actions(self, state):
        yield Call("look")
        if state < 3:
            yield Call("add")

    def add(self, state):
        return state + 1, None

    def look(self, state):
        return state, None

MODEL = Counter()

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS log (what)")
    return con

def look(con):
    con.execute("INSERT INTO log VALUES ('look')")

def add(con):
    looks = con.execute("SELECT count(*) FROM log WHERE what = 'look'").fetchone()[0]
    con.execute("INSERT INTO log VALUES (?)", ("lost" if looks else "add",))

def observe(path):
    return open(path).execute("SELECT count(*) FROM log WHERE what = 'add'").fetchone()[0]
