"""The declaration that the finding names excuses the refusal."""

# /// expect
# [blocked]
# effort = 0.2
# status = "passed"
# ///

import sqlite3
import fencepost

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, text)")
    return con

def rows(con): return con.execute("SELECT * FROM t").fetchall()

@fencepost.busy(None)
def save(con, text: str):
    try:
        con.execute("INSERT OR REPLACE INTO t VALUES (1, ?)", (text,))
    except sqlite3.OperationalError:
        pass
