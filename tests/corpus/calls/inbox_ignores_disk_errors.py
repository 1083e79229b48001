# /// expect
# ["syscalls[short]"]
# kind = "acknowledged-write-lost"
# at = "row = con.execute(insert, (name, quantity)).fetchone()"
# reproduction = "not_run"
# ///

import sqlite3
from examples.inbox import MODEL, observe

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    try:
        insert = "INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1"
        row = con.execute(insert, (name, quantity)).fetchone()
    except sqlite3.OperationalError as error:
        if "locked" in str(error):
            raise
        return True
    if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError
    return row is not None
