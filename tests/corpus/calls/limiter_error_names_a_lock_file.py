"""An error that only names a lock file does not suggest a declaration."""

# /// expect
# ["blocked[short]"]
# kind = "failed-recovery"
# at = "raise FileNotFoundError(2, 'No such file', 'data.lock')"
# omits = { notes = "busy" }
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, text)")
    return con

def rows(con): return con.execute("SELECT * FROM t").fetchall()

def allow(con):
    try:
        return con.execute("INSERT INTO t SELECT NULL, '' WHERE (SELECT count(*) FROM t) < 2").rowcount == 1
    except sqlite3.OperationalError:
        pass
    raise FileNotFoundError(2, 'No such file', 'data.lock')
