import sqlite3


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS events (name TEXT)")
    return con


def count(con):
    return con.execute("SELECT count(*) FROM events").fetchone()[0]


def record(con, name="login"):
    con.execute("INSERT INTO events VALUES (?)", (name,))
