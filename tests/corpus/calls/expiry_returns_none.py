"""An expiry within a call that would write afterwards is found."""

# /// expect
# ["interleave[use]"]
# seed = 1
# effort = 0.3
# kind = "race-condition"
# at = 'return con.execute(f"{upsert} WHERE expires <= now()", (key, seconds)).rowcount == 1'
# reproduction = "not_run"
# reproducer = "time.sleep(11)"
# ///

import sqlite3, time

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS keys (key PRIMARY KEY, value, expires)")
    con.create_function("now", 0, time.time)
    return con

def _get(con, key, column="value"):
    row = con.execute(f"SELECT {column} FROM keys WHERE key = ? AND expires > now()", (key,)).fetchone()
    return row and row[0]

def _add(con, key, seconds):
    upsert = "INSERT INTO keys VALUES (?, 1, now() + ?) ON CONFLICT DO UPDATE SET value = 1, expires = excluded.expires"
    return con.execute(f"{upsert} WHERE expires <= now()", (key, seconds)).rowcount == 1

WAIT = 11

def use(con):
    _add(con, "code", 5)
    return _get(con, "code")
