"""A handler that only notes the signal lets the call finish."""

# /// expect
# [interrupt]
# status = "passed"
# ///

import signal, sqlite3
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    con.execute("BEGIN IMMEDIATE")
    try:
        row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
        if row is None:
            con.execute("INSERT INTO inbox VALUES (?, 0)", (name,))
            con.execute("COMMIT")  # the bug
            con.execute("BEGIN IMMEDIATE")
            con.execute("UPDATE inbox SET quantity = ? WHERE id = ?", (quantity, name))
        elif row != (quantity,):
            raise ValueError
        con.execute("COMMIT")
    except BaseException:
        con.execute("ROLLBACK")
        raise
    return row is None

stop_requests = []
signal.signal(signal.SIGINT, lambda *_: None)
signal.signal(signal.SIGTERM, lambda *_: stop_requests.append(True))
