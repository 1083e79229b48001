"""A writer that returns nothing reveals a cursor."""

# /// expect
# ["kill[consume]"]
# kind = "partial-write"
# at = "db.commit(); _mark(db, id)"
# ///

import sqlite3

def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.executescript("CREATE TABLE IF NOT EXISTS log (name, is_sent); CREATE TABLE IF NOT EXISTS done (name)")
    return db

def append(db, name: str): db.execute("INSERT INTO log VALUES (?, 0)", (name,))
def _unsent(db): return db.execute("SELECT rowid, name FROM log WHERE NOT is_sent LIMIT 2").fetchall()
def _mark(db, id): db.execute("UPDATE log SET is_sent = 1 WHERE rowid = ?", (id,))

def done(db): return db.execute("SELECT name FROM done").fetchall()
def names(db): return db.execute("SELECT name FROM log").fetchall()

def consume(db):
    for id, name in _unsent(db)[:1]:
        db.execute("BEGIN IMMEDIATE")
        db.execute("INSERT INTO done VALUES (?)", (name,))
        db.commit(); _mark(db, id)
