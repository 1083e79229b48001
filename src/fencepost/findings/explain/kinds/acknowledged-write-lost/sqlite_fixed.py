import sqlite3

POWER_CUT = "durable"


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("PRAGMA journal_mode = WAL")
    con.execute("PRAGMA synchronous = FULL")
    con.execute("CREATE TABLE IF NOT EXISTS events (name TEXT)")
    return con


def count(con):
    return con.execute("SELECT count(*) FROM events").fetchone()[0]


def record(con, name="login"):
    con.execute("INSERT INTO events VALUES (?)", (name,))
