"""A second process takes a running job away and nothing else is wrong."""

# /// expect
# ["interleave[second open]"]
# kind = "early-recovery"
# function = "open"
# at = "def open(address):"
# help = "ALONE = True"
#
# ["kill[finish]"]
# effort = 0.2
#
# ["interleave[finish]"]
# effort = 0.2
# ///

import psycopg

def _connect(url): return psycopg.connect(url, autocommit=True)

def open(address):
    con = _connect(address)
    con.execute("CREATE TABLE IF NOT EXISTS pages (title text PRIMARY KEY, state text)")
    con.execute("UPDATE pages SET state = 'new' WHERE state = 'printing'")
    return con

def submit(con): con.execute("INSERT INTO pages VALUES ('a', 'new') ON CONFLICT DO NOTHING")
def take(con): return con.execute("UPDATE pages SET state = 'printing' WHERE state = 'new'").rowcount
def retry(con): return con.execute("UPDATE pages SET state = 'new' WHERE state = 'printing'").rowcount
def finish(con): return con.execute("UPDATE pages SET state = 'out' WHERE state = 'printing'").rowcount
