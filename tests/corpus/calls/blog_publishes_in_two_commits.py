"""A repeated call that returns before the first one is done is found."""

# /// expect
# ["interleave[publish]"]
# seed = 1
# kind = "race-condition"
# at = 'con.execute("INSERT OR IGNORE INTO posts VALUES (1)")'
# difference = "read() returned 0; expected 1"
# omits = { notes = "busy" }
# ///

import sqlite3
from fencepost import Call, Model

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS drafts (id PRIMARY KEY)")
    con.execute("CREATE TABLE IF NOT EXISTS posts (id PRIMARY KEY)")
    return con

def write(con): con.execute("INSERT OR IGNORE INTO drafts VALUES (1)")
def read(con): return con.execute("SELECT count(*) FROM posts").fetchone()[0]

def publish(con):
    if con.execute("DELETE FROM drafts").rowcount:
        con.execute("INSERT OR IGNORE INTO posts VALUES (1)")

class Blog(Model):
    empty = (False, 0)
    probes = (Call("read"), Call("publish"), Call("read"))
    def actions(self, state): return [Call("write"), Call("publish"), Call("read")]
    def write(self, state): return (True, state[1]), None
    def publish(self, state): return (False, max(map(int, state))), None
    def read(self, state): return state, state[1]

MODEL = Blog()
