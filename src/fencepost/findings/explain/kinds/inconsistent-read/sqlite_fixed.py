import sqlite3


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS settings AS SELECT '' AS host, 0 AS port")
    return con


def set_endpoint(con, host=("a", "b"), port=(80, 443)):
    con.execute("UPDATE settings SET host = ?, port = ?", (host, port))


def endpoint(con):
    with con:
        con.execute("BEGIN")
        (host,) = con.execute("SELECT host FROM settings").fetchone()
        (port,) = con.execute("SELECT port FROM settings").fetchone()
    return host, port
