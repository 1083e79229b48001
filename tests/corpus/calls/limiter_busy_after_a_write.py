"""A busy call must change nothing and its reproducer needs no declaration."""

# /// expect
# ["blocked[short]"]
# kind = "partial-write"
# at = "return con.execute(\"INSERT INTO t SELECT NULL, '' WHERE (SELECT count(*) FROM t) <"
# prints = '''
# allow() returned False
# expected: []
# actual:   [(1, '')]
# '''
# omits = { notes = "busy", reproducer = "busy(False)" }
# ///

import sqlite3
from fencepost import busy

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, text)")
    return con

def rows(con): return con.execute("SELECT * FROM t").fetchall()

@busy(False)
def allow(con):
    try:
        return con.execute("INSERT INTO t SELECT NULL, '' WHERE (SELECT count(*) FROM t) < 2").rowcount == 1 and bool(con.execute('UPDATE t SET text = 1'))
    except sqlite3.OperationalError:
        pass
    return False
