# /// expect
# ["clock[step back]"]
# effort = 0.1
# status = "warning"
# kind = "clock-change"
# at = '(now,) = db.execute("SELECT unixepoch()").fetchone()'
# message = "take() returns an incorrect result after the clock is set back"
# ///

import sqlite3

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, name, at)")
    return db

WAIT = 90

def take(db):
    (now,) = db.execute("SELECT unixepoch()").fetchone()
    if db.execute("SELECT 1 FROM t WHERE abs(? - at) < 60", (now,)).fetchone():
        return False
    db.execute("REPLACE INTO t VALUES (1, 'lock', ?)", (now,))
    return True
