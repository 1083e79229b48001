"""Code that merely follows the clock passes."""

# /// expect
# ["clock[daylight saving]"]
# effort = 0.1
# ///

import sqlite3
from datetime import date

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, name, at)")
    return db

WAIT = 11 * 3600

def use(db):
    period = date.today().isoformat()
    if db.execute("SELECT 1 FROM t WHERE name = ?", (period,)).fetchone():
        return False
    db.execute("INSERT INTO t (name) VALUES (?)", (period,))
    return True
