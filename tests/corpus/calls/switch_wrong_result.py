"""A wrong result on the way to a fault fails the check."""

# /// expect
# ["kill[off]"]
# kind = "wrong-result"
# at = 'def on(con): con.execute("PRAGMA user_version = 1"); return "wrong"'
#
# ["power_cut[1]"]
# kind = "wrong-result"
# at = 'def on(con): con.execute("PRAGMA user_version = 1"); return "wrong"'
# ///

import sqlite3
from fencepost import Call, Model

class Switch(Model):
    empty = 0
    def actions(self, state): yield Call("off" if state else "on")
    def on(self, state): return 1, "right"
    def off(self, state): return 0, None

MODEL = Switch()

def open(path): return sqlite3.connect(path, isolation_level=None)
def on(con): con.execute("PRAGMA user_version = 1"); return "wrong"
def off(con): con.execute("PRAGMA user_version = 0")
def observe(path): return open(path).execute("PRAGMA user_version").fetchall()[0][0]
