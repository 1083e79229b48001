"""This resembles a harmless race, but it does harm."""

# /// expect
# ["interleave[submit]"]
# seed = 1
# effort = 0.2
# kind = "race-condition"
# at = 'return con.execute("SELECT id, token FROM scans").fetchone()'
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS scans (id INTEGER PRIMARY KEY, state, token)")
    con.execute("CREATE TABLE IF NOT EXISTS guard (id PRIMARY KEY)")
    return con

def submit(con):
    con.execute("INSERT INTO scans VALUES (1, 'new', 1) ON CONFLICT DO UPDATE SET token = token + 1")
    return con.execute("SELECT id, token FROM scans").fetchone()
