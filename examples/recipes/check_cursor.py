"""A consumer that applies the events of a log, and keeps its position in a cursor."""

import sqlite3

from fencepost import guarantee

BATCH = 2


def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS log (id INTEGER PRIMARY KEY, event)")
    db.execute("CREATE TABLE IF NOT EXISTS applied (event)")
    db.execute("CREATE TABLE IF NOT EXISTS cursor (id INTEGER PRIMARY KEY, position)")
    return db


def append(db, event: str):
    db.execute("INSERT INTO log (event) VALUES (?)", (event,))


def consume(db):
    unread = "SELECT id, event FROM log WHERE id > coalesce((SELECT position FROM cursor), 0) ORDER BY id LIMIT ?"
    with db:
        db.execute("BEGIN IMMEDIATE")
        for id, event in db.execute(unread, (BATCH,)).fetchall():
            db.execute("INSERT INTO applied VALUES (?)", (event,))
            db.execute("INSERT OR REPLACE INTO cursor VALUES (1, ?)", (id,))


def applied(db):
    return [event for (event,) in db.execute("SELECT event FROM applied ORDER BY rowid")]


@guarantee(applied)
def once_and_in_order(past, call):
    """No event is applied twice, out of turn, or not at all."""
    return call.result == [each.event for each in past.of(append)][: len(call.result)]
