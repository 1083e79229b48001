"""This resembles a harmless race, but it does harm."""

# /// expect
# ["interleave[audit]"]
# seed = 1
# effort = 0.2
# kind = "partial-write"
# at = "con.execute(\"INSERT OR IGNORE INTO scans VALUES (1, 'new', 0)\")"
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS scans (id INTEGER PRIMARY KEY, state, token)")
    con.execute("CREATE TABLE IF NOT EXISTS guard (id PRIMARY KEY)")
    return con

def submit(con):
    con.execute("INSERT OR IGNORE INTO scans VALUES (1, 'new', 0)")
    con.execute("INSERT OR IGNORE INTO guard VALUES (1)")

def audit(con):
    return con.execute("SELECT (SELECT count(*) FROM scans) = (SELECT count(*) FROM guard)").fetchone() == (1,)
