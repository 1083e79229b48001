import psycopg

SCHEMA = """
    SELECT pg_advisory_xact_lock(0);  -- concurrent CREATE TABLE statements can fail
    CREATE TABLE IF NOT EXISTS events (id uuid PRIMARY KEY);
"""


def open(url):
    _execute(url, SCHEMA)
    return url


def count(url):
    return _execute(url, "SELECT * FROM events")


def record(url):
    insert = "INSERT INTO events VALUES (gen_random_uuid())"
    try:
        _execute(url, insert)
    except psycopg.OperationalError:
        _execute(url, insert)


def _execute(url, statement, parameters=None):
    with psycopg.connect(url, autocommit=True) as con:
        return con.execute(statement, parameters).rowcount
