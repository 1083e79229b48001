"""A compensation must be declared and the finding says how."""

# /// expect
# ["blocked[join]"]
# kind = "orphaned-effect"
# at = "_send(name)"
# notes = "fencepost.compensated(_send, by=_undo)"
# ///

import sqlite3

def _send(to, **details): raise SystemExit("the real function has run")
def _undo(to): raise SystemExit("the real function has run")

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS members (name PRIMARY KEY)")
    return con

def members(con): return con.execute("SELECT name FROM members ORDER BY name").fetchall()
def _insert(con, name): return con.execute("INSERT OR IGNORE INTO members VALUES (?)", (name,)).rowcount

EFFECTS = [_send, _undo]

def join(con, name="ann"):
    _send(name)
    try:
        _insert(con, name)
    except sqlite3.Error:
        _undo(name)
        raise
