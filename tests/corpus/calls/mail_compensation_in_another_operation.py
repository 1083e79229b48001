"""Another operation may call the compensation."""

# /// expect
# ["interleave[join]"]
# effort = 0.2
# ///

import sqlite3
import fencepost

def _send(to, **details): raise SystemExit("the real function has run")
def _undo(to): raise SystemExit("the real function has run")

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS members (name PRIMARY KEY)")
    return con

def members(con): return con.execute("SELECT name FROM members ORDER BY name").fetchall()
def _insert(con, name): return con.execute("INSERT OR IGNORE INTO members VALUES (?)", (name,)).rowcount

EFFECTS = [fencepost.compensated(_send, by=_undo), _undo]

def join(con, name="ann"):
    _send(name)
    try:
        _insert(con, name)
    except sqlite3.Error:
        _undo(name)
        raise

def leave(con, name="ann"):
    if con.execute("DELETE FROM members WHERE name = ?", (name,)).rowcount:
        _undo(name)
