import contextlib

import psycopg

SCHEMA = """
    SELECT pg_advisory_xact_lock(0);  -- concurrent CREATE TABLE statements can fail
    CREATE TABLE IF NOT EXISTS events (name TEXT);
"""


def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute(SCHEMA)
    return con


def count(con):
    return con.execute("SELECT count(*) FROM events").fetchone()[0]


def record(con, name="login"):
    with contextlib.suppress(psycopg.OperationalError):
        con.execute("INSERT INTO events VALUES (%s)", (name,))
