"""Tasks switch and are cancelled at a coroutine."""

# /// expect
# ["cancel[join]"]
# kind = "orphaned-effect"
# at = "await _send(name)"
# ///

import sqlite3

async def _send(to, **details): raise SystemExit("the real function has run")

async def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS members (name PRIMARY KEY)")
    return con

def members(con): return con.execute("SELECT name FROM members ORDER BY name").fetchall()
def _insert(con, name): return con.execute("INSERT OR IGNORE INTO members VALUES (?)", (name,)).rowcount

EFFECTS = [_send]

async def join(con, name="ann"):
    if not con.execute("SELECT * FROM members").fetchall():
        await _send(name)
        _insert(con, name)
