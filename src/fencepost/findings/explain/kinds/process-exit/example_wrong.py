import sqlite3
import sys


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS events (name TEXT)")
    return con


def count(con):
    return con.execute("SELECT count(*) FROM events").fetchone()[0]


def record(con, name="login"):
    try:
        con.execute("INSERT INTO events VALUES (?)", (name,))
    except sqlite3.OperationalError as error:
        sys.exit(f"cannot record the event: {error}")
