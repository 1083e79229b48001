"""A hang on a lock file points to the call that left it."""

# /// expect
# ["kill[add]"]
# seed = 1
# patience_s = 1
# kind = "lock-not-released"
# at = "os.mkdir(lock)"
# message = "add() does not release its lock if its process is killed"
# timeline = '''
# process B: try to create data.lock, which exists (repeatedly)
# process B: hangs'''
# ///

import os, sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return con

def both(con): return con.execute("SELECT a, b FROM t").fetchone()

def add(con):
    lock = con.execute("PRAGMA database_list").fetchone()[2] + ".lock"
    while True:
        try:
            os.mkdir(lock)
            break
        except FileExistsError:
            pass
    con.execute("UPDATE t SET a = a + 1")
    os.rmdir(lock)
