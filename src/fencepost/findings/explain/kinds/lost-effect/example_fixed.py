import sqlite3

import fencepost


def send(address):
    raise NotImplementedError("this would send a mail")


EFFECTS = [fencepost.at_least_once(send)]


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS outbox (address TEXT)")
    return con


def put(con, address="ann"):
    con.execute("INSERT INTO outbox VALUES (?)", (address,))


def relay(con):
    with con:
        con.execute("BEGIN IMMEDIATE")
        rows = con.execute("DELETE FROM outbox RETURNING address").fetchall()
        for (address,) in rows:
            send(address)


def pending(con):
    return con.execute("SELECT count(*) FROM outbox").fetchone()[0]
