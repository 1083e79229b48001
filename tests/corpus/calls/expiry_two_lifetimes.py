"""A call that copes with an expiry passes."""

# /// expect
# ["interleave[use]"]
# seed = 1
# effort = 0.3
# raced = ["use | wait"]
# ///

import sqlite3, time

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS keys (key PRIMARY KEY, value, expires)")
    con.create_function("now", 0, time.time)
    return con

def _add(con, key, seconds):
    upsert = "INSERT INTO keys VALUES (?, 1, now() + ?) ON CONFLICT DO UPDATE SET value = 1, expires = excluded.expires"
    return con.execute(f"{upsert} WHERE expires <= now()", (key, seconds)).rowcount == 1

WAIT = 11

def use(con):
    with con:
        con.execute("BEGIN IMMEDIATE")
        return _add(con, "long", 7), _add(con, "short", 3)
