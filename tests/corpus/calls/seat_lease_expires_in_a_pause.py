"""A lease can expire while its holder is paused."""

# /// expect
# ["interleave[buy]"]
# kind = "check-then-act"
# at = 'return con.execute("UPDATE seat SET owner = ?", (guest,)).rowcount'
# reproduction = "not_run"
# message = "buy()"
# ///

import sqlite3, time

WAIT = 31

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS seat (id INTEGER PRIMARY KEY, holder, until, owner)")
    con.execute("INSERT OR IGNORE INTO seat VALUES (1, NULL, 0, NULL)")
    return con

def hold(con, guest=("ann", "bob")):
    now = time.time()
    return con.execute("UPDATE seat SET holder = ?, until = ? WHERE until < ?", (guest, now + 30, now)).rowcount

def buy(con, guest=("ann", "bob")):
    [(holder, until, owner)] = con.execute("SELECT holder, until, owner FROM seat").fetchall()
    if holder != guest or until < time.time() or owner not in (None, guest):
        return 0
    return con.execute("UPDATE seat SET owner = ?", (guest,)).rowcount
