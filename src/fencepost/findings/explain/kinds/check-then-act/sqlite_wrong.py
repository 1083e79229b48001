import sqlite3


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS reserved (seat TEXT PRIMARY KEY)")
    return con


def is_reserved(con, seat=("1A", "1B")):
    return bool(con.execute("SELECT 1 FROM reserved WHERE seat = ?", (seat,)).fetchall())


def reserve(con, seat=("1A", "1B")):
    if is_reserved(con, seat):
        return False
    con.execute("INSERT INTO reserved VALUES (?)", (seat,))
    return True
