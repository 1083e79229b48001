"""Opening a file is a failpoint."""

# /// expect
# ["kill[short]"]
# kind = "partial-write"
# at = 'new = con.execute("INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1",'
# difference = "afterwards, the state is State(taken=(('a', 1),), total=0); expected"
# ///

import builtins, contextlib, sqlite3
from examples.inbox import MODEL, State

def open(path):
    con = sqlite3.connect(path, isolation_level=None, factory=Con)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    con.file = path + "-files"
    return con

def take(con, name, quantity):
    new = con.execute("INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1", (name, quantity)).fetchone()
    if new:
        with builtins.open(con.file, "a") as file:
            print(quantity, file=file)
    elif con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError
    return bool(new)

class Con(sqlite3.Connection):
    pass

def observe(path):
    rows = sqlite3.connect(path).execute("SELECT id, quantity FROM inbox ORDER BY id").fetchall()
    with contextlib.suppress(FileNotFoundError), builtins.open(path + "-files") as file:
        return State(tuple(rows), sum(map(int, file)))
    return State(tuple(rows), 0)
