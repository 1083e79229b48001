import sqlite3
import time

WAIT = 61


def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS job AS SELECT 'new' AS state, 0 AS started")
    db.execute("UPDATE job SET state = 'new' WHERE state = 'running'")
    return db


def claim(db):
    cursor = db.execute("UPDATE job SET state = 'running', started = ? WHERE state = 'new'", (time.time(),))
    return cursor.rowcount == 1
