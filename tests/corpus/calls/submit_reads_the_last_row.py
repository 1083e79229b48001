"""This resembles a harmless race, but it does harm."""

# /// expect
# ["interleave[submit]"]
# seed = 1
# effort = 0.2
# kind = "race-condition"
# at = 'return con.execute("SELECT id, state FROM scans ORDER BY id DESC LIMIT 1").fetchone()'
# ///

import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS scans (id INTEGER PRIMARY KEY, state, token)")
    con.execute("CREATE TABLE IF NOT EXISTS guard (id PRIMARY KEY)")
    return con

def submit(con):
    number = con.execute("INSERT INTO scans VALUES (NULL, 'new', 0)").lastrowid
    return con.execute("SELECT id, state FROM scans ORDER BY id DESC LIMIT 1").fetchone()

def start(con): return con.execute("UPDATE scans SET state = 'scanning' WHERE state = 'new'").rowcount
