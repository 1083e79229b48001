"""This resembles a harmless race, but it does harm."""

# /// expect
# ["interleave[freeze]"]
# seed = 1
# effort = 0.2
# kind = "check-then-act"
# at = 'con.execute("UPDATE scans SET token = 1")'
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS scans (id INTEGER PRIMARY KEY, state, token)")
    con.execute("CREATE TABLE IF NOT EXISTS guard (id PRIMARY KEY)")
    return con

def edit(con, state=("a", "b")): return con.execute("UPDATE scans SET state = ? WHERE NOT token", (state,)).rowcount
def submit(con): con.execute("INSERT OR IGNORE INTO scans VALUES (1, 'new', 0)")

def freeze(con):
    row = con.execute("SELECT 'frozen', (SELECT state FROM scans)").fetchone()
    con.execute("UPDATE scans SET token = 1")
    con.execute("SELECT count(*) FROM scans").fetchone()
    return row
