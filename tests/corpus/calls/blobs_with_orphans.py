"""A result that never varies is checked, since no repair explains it."""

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

def names(con): return con.execute("SELECT k FROM names ORDER BY k").fetchall()
def orphans(con): return con.execute("SELECT count(*) FROM blobs WHERE k NOT IN (SELECT k FROM names)").fetchone()[0]
