import sqlite3


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS tags (name TEXT PRIMARY KEY)")
    return con


def add(con, name="a"):
    con.execute("INSERT OR IGNORE INTO tags VALUES (?)", (name,))


def tags(con):
    return [name for (name,) in con.execute("SELECT name FROM tags")]
