"""A lock that is acquired before the try stays held."""

# /// expect
# ["interrupt[take]"]
# kind = "failed-recovery"
# at = "if not con.lock.acquire(timeout=0.1):"
# reproducer = 'interrupted(call_take, 1, "acquire")'
# raises = "the lock is kept"
# ///

import sqlite3, threading
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None, factory=Con)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    if not con.lock.acquire(timeout=0.1):
        raise RuntimeError("the lock is kept")
    try:
        insert = "INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1"
        row = con.execute(insert, (name, quantity)).fetchone()
        if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
            raise ValueError
        return row is not None
    finally:
        con.lock.release()

class Con(sqlite3.Connection):
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.lock = threading.Lock()
