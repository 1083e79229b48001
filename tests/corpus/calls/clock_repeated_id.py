# /// expect
# ["clock[step back]"]
# effort = 0.1
# status = "warning"
# kind = "clock-change"
# at = 'reference = f"order-{time.time_ns() // 10**6:x}"'
# message = "order() returns the same id again after the clock is set back"
# ///

import sqlite3, time

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, name, at)")
    return db

def order(db):
    reference = f"order-{time.time_ns() // 10**6:x}"
    db.execute("INSERT INTO t (name) VALUES (?)", (reference,))
    return reference
