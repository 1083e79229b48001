import sqlite3


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n")
    return con


def value(con):
    return con.execute("SELECT n FROM counter").fetchone()[0]


def increment(con):
    with con:
        con.execute("BEGIN IMMEDIATE")
        (n,) = con.execute("SELECT n FROM counter").fetchone()
        con.execute("UPDATE counter SET n = ?", (n + 1,))
