import sqlite3


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY)")
    return con


def count(con):
    return con.execute("SELECT count(*) FROM orders").fetchone()[0]


def create_order(con):
    con.execute("INSERT INTO orders DEFAULT VALUES")
    return con.execute("SELECT max(id) FROM orders").fetchone()[0]
