"""A lost update does not suggest a declaration."""

# /// expect
# ["interleave[short]"]
# kind = "lost-update"
# at = 'con.execute("INSERT OR REPLACE INTO t VALUES (?, ?)", (str(key), rows[0][0] + 1 if rows'
# omits = { notes = "busy" }
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t (k PRIMARY KEY, n)")
    return con

def total(con): return con.execute("SELECT total(n) FROM t").fetchone()[0]

def _add(con, key):
    rows = con.execute("SELECT n FROM t WHERE k = ?", (str(key),)).fetchall()
    con.execute("INSERT OR REPLACE INTO t VALUES (?, ?)", (str(key), rows[0][0] + 1 if rows else 1))

def add(con, key='a'): _add(con, key)
