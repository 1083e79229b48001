# /// expect
# ["clock[daylight saving]"]
# effort = 0.1
# status = "warning"
# kind = "clock-change"
# at = 'now = datetime.now(ZoneInfo("Australia/Sydney"))'
# message = "stamp() returns an incorrect result after daylight saving time begins"
# ///

import sqlite3
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, name, at)")
    return db

def stamp(db):
    now = datetime.now(ZoneInfo("Australia/Sydney"))
    row = db.execute("SELECT at FROM t").fetchone()
    if row and now - datetime.fromtimestamp(row[0], now.tzinfo) < timedelta(minutes=5):
        return "too soon"
    db.execute("REPLACE INTO t VALUES (1, 'sent', ?)", (now.timestamp(),))
    return "sent"
