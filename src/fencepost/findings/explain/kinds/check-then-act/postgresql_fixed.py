import psycopg

SCHEMA = """
    SELECT pg_advisory_xact_lock(0);  -- concurrent CREATE TABLE statements can fail
    CREATE TABLE IF NOT EXISTS reserved (seat TEXT PRIMARY KEY);
"""


def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute(SCHEMA)
    return con


def is_reserved(con, seat=("1A", "1B")):
    return bool(con.execute("SELECT 1 FROM reserved WHERE seat = %s", (seat,)).fetchall())


def reserve(con, seat=("1A", "1B")):
    insert = "INSERT INTO reserved VALUES (%s) ON CONFLICT DO NOTHING"
    return con.execute(insert, (seat,)).rowcount == 1
