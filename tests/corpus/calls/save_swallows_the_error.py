"""A refusal is a finding that names the declaration that excuses it."""

# /// expect
# ["blocked[short]"]
# kind = "acknowledged-write-lost"
# at = 'con.execute("INSERT OR REPLACE INTO t VALUES (1, ?)", (text,))'
# notes = "decorate save() with @fencepost.busy(None)"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, text)")
    return con

def rows(con): return con.execute("SELECT * FROM t").fetchall()

def save(con, text: str):
    try:
        con.execute("INSERT OR REPLACE INTO t VALUES (1, ?)", (text,))
    except sqlite3.OperationalError:
        pass
