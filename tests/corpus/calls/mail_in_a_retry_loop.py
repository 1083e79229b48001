"""A retry loop repeats its mail."""

# /// expect
# ["interleave[join]"]
# kind = "duplicate-effect"
# at = "_send(name)"
# ///

import sqlite3

def _send(to, **details): raise SystemExit("the real function has run")

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS members (name PRIMARY KEY)")
    return con

def members(con): return con.execute("SELECT name FROM members ORDER BY name").fetchall()

EFFECTS = [_send]

def join(con, name="ann"):
    while True:
        count = len(members(con))
        _send(name)
        if con.execute("INSERT INTO members SELECT ?1 WHERE (SELECT count(*) FROM members) = ?1", [count]).rowcount:
            return
