"""No bug: each add is one row."""

import psycopg


def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute("CREATE TABLE IF NOT EXISTS adds ()")
    return con


def add(con):
    con.execute("INSERT INTO adds DEFAULT VALUES")


def count(con):
    return con.execute("SELECT count(*) FROM adds").fetchone()[0]
