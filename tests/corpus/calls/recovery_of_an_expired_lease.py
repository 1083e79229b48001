"""``open`` may recover an expired lease."""

# /// expect
# ["*"]
# effort = 0.2
# ///

import sqlite3, time

WAIT = 61

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS job AS SELECT NULL AS until")
    con.execute("UPDATE job SET until = NULL WHERE until < ?", (time.time(),))
    return con

def take(con): return con.execute("UPDATE job SET until = ? WHERE until IS NULL", (time.time() + 60,)).rowcount
