import sqlite3


def send_welcome(user):
    raise NotImplementedError("this would send a mail")


EFFECTS = [send_welcome]


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS users (name TEXT PRIMARY KEY)")
    return con


def sign_up(con, user="ann"):
    is_new = con.execute("INSERT OR IGNORE INTO users VALUES (?)", (user,)).rowcount
    if is_new:
        send_welcome(user)


def users(con):
    return con.execute("SELECT name FROM users ORDER BY name").fetchall()
