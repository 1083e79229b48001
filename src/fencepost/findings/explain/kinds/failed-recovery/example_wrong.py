import os
import sqlite3


def open(path):
    is_new = not os.path.exists(path)
    con = sqlite3.connect(path, isolation_level=None)
    if is_new:
        con.execute("CREATE TABLE events (name TEXT)")
    return con


def count(con):
    return con.execute("SELECT count(*) FROM events").fetchone()[0]


def record(con, name="login"):
    con.execute("INSERT INTO events VALUES (?)", (name,))
