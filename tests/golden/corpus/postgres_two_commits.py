"""A transfer is made in two transactions."""

import psycopg


def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute("CREATE TABLE IF NOT EXISTS entries (amount int)")
    return con


def move(con):
    con.execute("INSERT INTO entries VALUES (-1)")
    con.execute("INSERT INTO entries VALUES (1)")


def balance(con):
    return con.execute("SELECT count(*), coalesce(sum(amount), 0) FROM entries").fetchone()
