"""It keeps state in its handle, as a lock does, but that state is a bug."""

# /// expect
# ["kill[add]"]
# seed = 1
# effort = 0.2
# kind = "acknowledged-write-lost"
# at = 'con.execute("INSERT INTO t VALUES (1)")'
# omits = { reproducer = "begin_call()  # stay alive" }
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path)
    con.execute("CREATE TABLE IF NOT EXISTS t (n)")
    return con

def close(con):
    con.commit()
    con.close()

def add(con):
    con.execute("INSERT INTO t VALUES (1)")

def count(con):
    return con.execute("SELECT count(*) FROM t").fetchone()[0]

def clear(con):
    con.execute("DELETE FROM t")
    con.commit()
