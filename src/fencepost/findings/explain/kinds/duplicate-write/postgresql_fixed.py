from uuid import uuid4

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
    event_id = uuid4()
    insert = "INSERT INTO events VALUES (%s) ON CONFLICT DO NOTHING"
    try:
        _execute(url, insert, (event_id,))
    except psycopg.OperationalError:
        _execute(url, insert, (event_id,))


def _execute(url, statement, parameters=None):
    with psycopg.connect(url, autocommit=True) as con:
        return con.execute(statement, parameters).rowcount
