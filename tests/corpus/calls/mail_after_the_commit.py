"""Sending after the commit passes whatever the arguments."""

# /// expect
# ["blocked[join]"]
# effort = 0.3
#
# ["interrupt[join]"]
# effort = 0.3
#
# ["kill[join]"]
# effort = 0.3
#
# ["interleave[join]"]
# effort = 0.3
# ///

import sqlite3, threading, time, uuid

def _send(to, **details): raise SystemExit("the real function has run")

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS members (name PRIMARY KEY)")
    return con

def members(con): return con.execute("SELECT name FROM members ORDER BY name").fetchall()
def _insert(con, name): return con.execute("INSERT OR IGNORE INTO members VALUES (?)", (name,)).rowcount

EFFECTS = [_send]

def join(con, name=("ann", "bob")):
    if _insert(con, name):
        _send(name, nonce=uuid.uuid4(), sent=time.time(), lock=threading.Lock())
