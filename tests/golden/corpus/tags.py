"""No bug: a set of names on SQLite, without a model."""

import sqlite3


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t (name PRIMARY KEY)")
    return con


def add(con, name: str):
    return con.execute("INSERT OR IGNORE INTO t VALUES (?)", (name,)).rowcount


def names(con):
    return sorted(name for (name,) in con.execute("SELECT name FROM t"))
