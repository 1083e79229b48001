"""A relay may commit after each item."""

# /// expect
# ["kill[relay]"]
# effort = 0.5
#
# ["interleave[relay]"]
# effort = 0.5
#
# ["interrupt[relay]"]
# effort = 0.5
# ///

import sqlite3
import fencepost

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.executescript("CREATE TABLE IF NOT EXISTS log (name, is_sent); CREATE TABLE IF NOT EXISTS done (name)")
    return db

def append(db, name: str): db.execute("INSERT INTO log VALUES (?, 0)", (name,))
def _unsent(db): return db.execute("SELECT rowid, name FROM log WHERE NOT is_sent LIMIT 2").fetchall()
def _mark(db, id): db.execute("UPDATE log SET is_sent = 1 WHERE rowid = ?", (id,))

def _send(name): pass

EFFECTS = [fencepost.at_least_once(_send)]

def log(db): return db.execute("SELECT * FROM log").fetchall()

def relay(db, limit=2):
    for id, name in (batch := _unsent(db)):
        _send(name); _mark(db, id)
    return len(batch)
