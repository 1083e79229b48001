"""With one process, ``open`` may recover the running jobs."""

# /// expect
# ["*"]
# effort = 0.2
# ///

import sqlite3

ALONE = True

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS pages (title text PRIMARY KEY, state text)")
    con.execute("UPDATE pages SET state = 'new' WHERE state = 'printing'")
    return con

def submit(con): con.execute("INSERT INTO pages VALUES ('a', 'new') ON CONFLICT DO NOTHING")
def take(con): return con.execute("UPDATE pages SET state = 'printing' WHERE state = 'new'").rowcount
def retry(con): return con.execute("UPDATE pages SET state = 'new' WHERE state = 'printing'").rowcount
def finish(con): return con.execute("UPDATE pages SET state = 'out' WHERE state = 'printing'").rowcount
