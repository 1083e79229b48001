"""With a model the finding names its method."""

# /// expect
# ["blocked[short]"]
# kind = "acknowledged-write-lost"
# at = "return con.execute(\"INSERT INTO t SELECT NULL, '' WHERE (SELECT count(*) FROM t) <"
# notes = "method excused()"
# ///

import sqlite3
import fencepost

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, text)")
    return con

def allow(con):
    try:
        return con.execute("INSERT INTO t SELECT NULL, '' WHERE (SELECT count(*) FROM t) < 2").rowcount == 1
    except sqlite3.OperationalError:
        pass
    return False

class Limit(fencepost.Model):
    empty = 0
    probes = (fencepost.Call("allow"),) * 2
    def actions(self, state): yield fencepost.Call("allow")
    def allow(self, state): return min(2, state + 1), state < 2

MODEL = Limit()
