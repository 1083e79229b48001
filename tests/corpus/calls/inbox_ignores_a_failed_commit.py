# /// expect
# ["blocked[short]"]
# kind = "acknowledged-write-lost"
# at = 'con.execute("COMMIT")'
# ///

import contextlib, sqlite3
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
            con.execute("UPDATE inbox SET quantity = ? WHERE id = ?", (quantity, name))
        elif row != (quantity,):
            raise ValueError
    except BaseException:
        con.execute("ROLLBACK")
        raise
    with contextlib.suppress(sqlite3.Error):
        con.execute("COMMIT")
    return row is None
