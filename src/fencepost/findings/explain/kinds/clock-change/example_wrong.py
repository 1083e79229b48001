import sqlite3
from datetime import datetime, timedelta

WAIT = 90


def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS lock (id PRIMARY KEY, until)")
    return db


def acquire(db):
    now = datetime.now()
    until = now + timedelta(minutes=1)
    cursor = db.execute(
        "INSERT INTO lock VALUES (1, ?) ON CONFLICT DO UPDATE SET until = excluded.until WHERE until <= ?",
        (until.isoformat(), now.isoformat()),
    )
    return cursor.rowcount == 1
