import psycopg

SCHEMA = """
    SELECT pg_advisory_xact_lock(0);  -- concurrent CREATE TABLE statements can fail
    CREATE TABLE IF NOT EXISTS settings AS SELECT '' AS host, 0 AS port;
"""


def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute(SCHEMA)
    return con


def set_endpoint(con, host=("a", "b"), port=(80, 443)):
    con.execute("UPDATE settings SET host = %s, port = %s", (host, port))


def endpoint(con):
    with con.transaction():
        (host,) = con.execute("SELECT host FROM settings").fetchone()
        (port,) = con.execute("SELECT port FROM settings").fetchone()
    return host, port
