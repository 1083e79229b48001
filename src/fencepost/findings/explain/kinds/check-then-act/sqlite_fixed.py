import sqlite3


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS reserved (seat TEXT PRIMARY KEY)")
    return con


def is_reserved(con, seat=("1A", "1B")):
    return bool(con.execute("SELECT 1 FROM reserved WHERE seat = ?", (seat,)).fetchall())


def reserve(con, seat=("1A", "1B")):
    insert = "INSERT INTO reserved VALUES (?) ON CONFLICT DO NOTHING"
    return con.execute(insert, (seat,)).rowcount == 1
