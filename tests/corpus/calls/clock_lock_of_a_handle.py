# /// expect
# ["clock[daylight saving]"]
# effort = 0.1
# status = "warning"
# kind = "clock-change"
# at = "now = datetime.now()"
# message = "acquire() returns an incorrect result after daylight saving time begins"
# ///

import sqlite3, uuid
from datetime import datetime, timedelta

def acquire(db):
    now = datetime.now()
    db.execute("DELETE FROM t WHERE at < ?", (str(now - timedelta(seconds=30)),))
    return db.execute("INSERT OR IGNORE INTO t VALUES (1, ?, ?)", (db.owner, str(now))).rowcount == 1

def release(db):
    return db.execute("DELETE FROM t WHERE name = ?", (db.owner,)).rowcount == 1

class Handle:
    def __init__(self, db):
        self.execute, self.close, self.owner = db.execute, db.close, uuid.uuid4().hex

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, name, at)")
    return Handle(db)
