"""Code that merely follows the clock passes."""

# /// expect
# ["clock[step back]"]
# effort = 0.1
# ///

import sqlite3, time

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, name, at)")
    return db

def next_id(db):
    (last,) = db.execute("SELECT coalesce(max(at), 0) FROM t").fetchone()
    while (now := time.time_ns() // 10**6) < last:
        pass
    now = max(now, int(last) + 1)
    db.execute("REPLACE INTO t VALUES (1, 'last', ?)", (now,))
    return now
