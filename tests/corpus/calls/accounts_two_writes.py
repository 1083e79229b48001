"""Every technique points to the same partial write."""

# /// expect
# ["kill[short]"]
# seed = 1
# kind = "partial-write"
# at = 'con.execute("UPDATE t SET a = a - 1")'
# message = "move() leaves a partial write if its process is killed"
# timeline = '''
# process A: move()
# process A: UPDATE t SET a = a - 1
# process A: killed by SIGKILL before UPDATE t SET b = b + 1'''
#
# ["interrupt[short]"]
# seed = 1
# kind = "partial-write"
# at = 'con.execute("UPDATE t SET a = a - 1")'
# message = "move() leaves a partial write if it is interrupted by Ctrl-C"
#
# ["blocked[short]"]
# seed = 1
# kind = "partial-write"
# at = 'con.execute("UPDATE t SET a = a - 1")'
# message = "move() leaves a partial write if another client holds a lock that it needs"
#
# ["interleave[short]"]
# seed = 1
# kind = "partial-write"
# at = 'con.execute("UPDATE t SET a = a - 1")'
# message = "a concurrent call of both() sees a partial write of move()"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return con

def both(con): return con.execute("SELECT a, b FROM t").fetchone()

def move(con):
    con.execute("UPDATE t SET a = a - 1")
    con.execute("UPDATE t SET b = b + 1")
