"""A refusal is a finding that names the declaration that excuses it."""

# /// expect
# ["blocked[short]"]
# kind = "failed-recovery"
# at = "raise TableBusy"
# notes = "decorate allow() with @fencepost.busy(TableBusy)"
# ///

import sqlite3

class Busy(Exception): pass
class TableBusy(Busy): pass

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
    raise TableBusy
