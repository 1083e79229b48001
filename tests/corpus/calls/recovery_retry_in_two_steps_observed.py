"""A kill meets a running job."""

# /// expect
# ["kill[retry]"]
# kind = "partial-write"
# at = "if con.execute(\"DELETE FROM pages WHERE state = 'printing'\").rowcount: submit(con)"
#
# ["kill[finish]"]
# ///

import sqlite3

def _connect(path): return sqlite3.connect(path, isolation_level=None)

def open(address):
    con = _connect(address)
    con.execute("CREATE TABLE IF NOT EXISTS pages (title text PRIMARY KEY, state text)")
    con.execute("UPDATE pages SET state = 'new' WHERE state = 'printing'")
    return con

def submit(con): con.execute("INSERT INTO pages VALUES ('a', 'new') ON CONFLICT DO NOTHING")
def take(con): return con.execute("UPDATE pages SET state = 'printing' WHERE state = 'new'").rowcount

def retry(con):
    if con.execute("DELETE FROM pages WHERE state = 'printing'").rowcount: submit(con)

def finish(con): return con.execute("UPDATE pages SET state = 'out' WHERE state = 'printing'").rowcount
def observe(path): return sqlite3.connect(path).execute("SELECT * FROM pages").fetchall()

ALONE = True
