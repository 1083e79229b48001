"""The declaration that the finding names excuses the refusal."""

# /// expect
# [blocked]
# effort = 0.2
# status = "passed"
# ///

import sqlite3
import fencepost

class Busy(Exception): pass
class TableBusy(Busy): pass

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, text)")
    return con

def rows(con): return con.execute("SELECT * FROM t").fetchall()

@fencepost.busy(TableBusy)
def allow(con):
    try:
        return con.execute("INSERT INTO t SELECT NULL, '' WHERE (SELECT count(*) FROM t) < 2").rowcount == 1
    except sqlite3.OperationalError:
        pass
    raise TableBusy
