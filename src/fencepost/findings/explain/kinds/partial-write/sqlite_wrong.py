import sqlite3


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS account AS SELECT 100 AS checking, 0 AS savings")
    return con


def balances(con):
    return con.execute("SELECT checking, savings FROM account").fetchone()


def transfer(con, amount=10):
    con.execute("UPDATE account SET checking = checking - ?", (amount,))
    con.execute("UPDATE account SET savings = savings + ?", (amount,))
