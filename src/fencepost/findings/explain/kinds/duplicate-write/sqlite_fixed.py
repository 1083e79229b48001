import sqlite3
import time


def open(path):
    con = sqlite3.connect(path)
    con.execute("CREATE TABLE IF NOT EXISTS events (name TEXT)")
    return con


def count(con):
    return con.execute("SELECT count(*) FROM events").fetchone()[0]


def record(con, name="login"):
    while True:
        try:
            return _insert(con, name)
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode != sqlite3.SQLITE_BUSY:
                raise
            time.sleep(0.1)


def _insert(con, name):
    with con:
        con.execute("INSERT INTO events VALUES (?)", (name,))
