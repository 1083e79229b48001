"""Code that merely follows the clock passes."""

# /// expect
# ["clock[step back]"]
# effort = 0.1
#
# ["clock[daylight saving]"]
# effort = 0.1
# ///

import sqlite3, time
from datetime import datetime

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, name, at)")
    return db

def touch(db):
    (last,) = db.execute("SELECT max(at) FROM t").fetchone()
    db.execute("REPLACE INTO t VALUES (1, 'touched', ?)", (time.time(),))
    return datetime.now().strftime("%H:%M:%S"), last is None
