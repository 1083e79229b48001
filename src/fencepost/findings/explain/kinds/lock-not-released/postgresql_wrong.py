import psycopg

SCHEMA = """
    SELECT pg_advisory_xact_lock(0);  -- concurrent CREATE TABLE statements can fail
    CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n;
"""


def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute(SCHEMA)
    return con


def value(con):
    return con.execute("SELECT n FROM counter").fetchone()[0]


def increment(con):
    con.execute("SELECT pg_advisory_lock(1)")
    con.execute("UPDATE counter SET n = %s", (value(con) + 1,))
    con.execute("SELECT pg_advisory_unlock(1)")
