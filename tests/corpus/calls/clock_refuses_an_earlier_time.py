# /// expect
# ["clock[step back]"]
# effort = 0.1
# status = "warning"
# kind = "clock-change"
# at = "if last and time.time() < last:"
# message = "record() raises RuntimeError after the clock is set back"
# ///

import sqlite3, time

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, name, at)")
    return db

def record(db):
    (last,) = db.execute("SELECT max(at) FROM t").fetchone()
    if last and time.time() < last:
        raise RuntimeError("the clock has gone backward")
    db.execute("REPLACE INTO t VALUES (1, 'last', ?)", (time.time(),))
    return last is None
