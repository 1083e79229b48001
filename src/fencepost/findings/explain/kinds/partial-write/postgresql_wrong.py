import psycopg

SCHEMA = """
    SELECT pg_advisory_xact_lock(0);  -- concurrent CREATE TABLE statements can fail
    CREATE TABLE IF NOT EXISTS account AS SELECT 100 AS checking, 0 AS savings;
"""


def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute(SCHEMA)
    return con


def balances(con):
    return con.execute("SELECT checking, savings FROM account").fetchone()


def transfer(con, amount=10):
    con.execute("UPDATE account SET checking = checking - %s", (amount,))
    con.execute("UPDATE account SET savings = savings + %s", (amount,))
