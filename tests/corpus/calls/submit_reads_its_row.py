"""A harmless race is a warning."""

# /// expect
# ["interleave[submit]"]
# seed = 1
# effort = 0.2
# status = "warning"
# kind = "race-condition"
# at = 'return con.execute("SELECT id, state FROM scans WHERE id = ?", (number,)).fetchone()'
# clauses = "A call should return its row as it has written it, not read it again after the commit."
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS scans (id INTEGER PRIMARY KEY, state, token)")
    con.execute("CREATE TABLE IF NOT EXISTS guard (id PRIMARY KEY)")
    return con

def submit(con):
    number = con.execute("INSERT INTO scans VALUES (NULL, 'new', 0)").lastrowid
    return con.execute("SELECT id, state FROM scans WHERE id = ?", (number,)).fetchone()

def start(con): return con.execute("UPDATE scans SET state = 'scanning' WHERE state = 'new'").rowcount
