"""A pipeline of psycopg is no transaction."""

# /// expect
# ["interleave[add]"]
# seed = 1
# kind = "partial-write"
# at = 'con.cursor().executemany("INSERT INTO t VALUES (%s)", [(1,)])'
# timeline = '''
# process A: add()
# process A: INSERT INTO t VALUES (1)
# process A: INSERT INTO t VALUES (2)
# process B: count()
# process B: SELECT count(*) FROM t
# process B: returned 1
# process A: COMMIT -- automatic'''
# ///

import psycopg

def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute("CREATE TABLE IF NOT EXISTS t (n int)")
    return con

def count(con): return con.execute("SELECT count(*) FROM t").fetchone()[0]

def add(con):
    con.cursor().executemany("INSERT INTO t VALUES (%s)", [(1,)])
    con.execute("INSERT INTO t VALUES (2)")
