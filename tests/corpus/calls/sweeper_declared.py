"""The declaration removes the warning."""

# /// expect
# ["interleave[sweep]"]
# seed = 1
# effort = 0.2
# ///

import sqlite3
import fencepost

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS scans (id INTEGER PRIMARY KEY, state, token)")
    con.execute("CREATE TABLE IF NOT EXISTS guard (id PRIMARY KEY)")
    return con

def submit(con): con.execute("INSERT OR IGNORE INTO scans VALUES (1, 'new', 0)")

@fencepost.busy(False)
def sweep(con):
    if not con.execute("INSERT OR IGNORE INTO guard VALUES (1)").rowcount:
        return False
    swept = con.execute("DELETE FROM scans RETURNING id").fetchall()
    con.execute("DELETE FROM guard")
    return swept
