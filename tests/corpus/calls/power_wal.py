"""Losing only the latest calls is atomic."""

# /// expect
# ["power_cut[1]"]
# seed = 1
# effort = 0.2
# ///

import sqlite3
from fencepost import Call, Model

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("PRAGMA journal_mode = WAL").fetchall()
    con.execute("PRAGMA synchronous = NORMAL")
    con.execute("CREATE TABLE IF NOT EXISTS t (n)")
    return con

def increment(con):
    con.execute("INSERT INTO t VALUES (1)")

def value(con):
    return con.execute("SELECT count(*) FROM t").fetchone()[0]

class Counter(Model):
    empty = 0
    probes = [Call("value")]
    def value(self, state): return state, state
    def increment(self, state): return state + 1, None
    def actions(self, state): return [Call("value"), Call("increment")] if state < 3 else [Call("value")]

MODEL = Counter()
