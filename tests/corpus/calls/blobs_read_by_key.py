"""A read gets the keys that a write lists as its examples."""

# /// expect
# ["kill[put]"]
# seed = 1
# effort = 0.2
# kind = "partial-write"
# at = 'con.execute("INSERT OR IGNORE INTO blobs VALUES (?)", (key,))'
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS blobs (k PRIMARY KEY)")
    con.execute("CREATE TABLE IF NOT EXISTS names (k PRIMARY KEY)")
    return con

def put(con, key=("x", "y")):
    con.execute("INSERT OR IGNORE INTO blobs VALUES (?)", (key,))
    con.execute("INSERT OR IGNORE INTO names VALUES (?)", (key,))

def has(con, key: str):
    return [con.execute(f"SELECT k FROM {table} WHERE k = ?", (key,)).fetchone() for table in ("blobs", "names")]
