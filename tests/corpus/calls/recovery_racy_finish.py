"""A race meets a running job."""

# /// expect
# ["interleave[finish]"]
# kind = "check-then-act"
# at = "return con.execute(\"UPDATE pages SET state = 'out'\").rowcount"
# ///

import sqlite3

def _connect(path): return sqlite3.connect(path, isolation_level=None)

def open(address):
    con = _connect(address)
    con.execute("CREATE TABLE IF NOT EXISTS pages (title text PRIMARY KEY, state text)")
    con.execute("UPDATE pages SET state = 'new' WHERE state = 'printing'")
    con.execute("PRAGMA journal_mode = WAL")
    return con

def submit(con): con.execute("INSERT INTO pages VALUES ('a', 'new') ON CONFLICT DO NOTHING")
def take(con): return con.execute("UPDATE pages SET state = 'printing' WHERE state = 'new'").rowcount
def retry(con): return con.execute("UPDATE pages SET state = 'new' WHERE state = 'printing'").rowcount

def finish(con):
    if con.execute("SELECT 1 FROM pages WHERE state = 'printing'").fetchall():
        return con.execute("UPDATE pages SET state = 'out'").rowcount
