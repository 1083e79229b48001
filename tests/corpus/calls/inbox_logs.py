"""The standard library is not interrupted: logging acquires its lock before a try, too."""

# /// expect
# ["interrupt[take]"]
# ///

import io, logging, sqlite3
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def plain_take(con, name, quantity):
    row = con.execute("INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1", (name, quantity)).fetchone()
    if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError("the same delivery, with another quantity")
    return row is not None

logging.basicConfig(stream=io.StringIO(), level=logging.INFO)

def take(con, name, quantity):
    logging.info("%s", name)
    return plain_take(con, name, quantity)
