"""An outbox whose relay sends a batch, and commits after each message. A table stands in for the broker."""

import sqlite3

from fencepost import guarantee

BATCH = 2


def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS outbox (id INTEGER PRIMARY KEY, message, is_sent DEFAULT 0)")
    db.execute("CREATE TABLE IF NOT EXISTS broker (id)")
    return db


def _publish(db, id):
    db.execute("INSERT INTO broker VALUES (?)", (id,))


def add(db, message: str):
    db.execute("INSERT INTO outbox (message) VALUES (?)", (message,))


def relay(db):
    for (id,) in db.execute("SELECT id FROM outbox WHERE NOT is_sent ORDER BY id LIMIT ?", (BATCH,)).fetchall():
        _publish(db, id)
        db.execute("UPDATE outbox SET is_sent = 1 WHERE id = ?", (id,))


def state(db):
    """Return each message, whether it is marked as sent, and its first place at the broker."""
    first_place = "SELECT min(rowid) FROM broker WHERE broker.id = outbox.id"
    return db.execute(f"SELECT message, is_sent, ({first_place}) FROM outbox ORDER BY id").fetchall()


@guarantee(state)
def published_in_order(past, call):
    """Each message that is marked as sent has been published, and none has overtaken another."""
    places = [place for _, _, place in call.result]
    published = sorted(place for place in places if place)
    return places[: len(published)] == published and all(place for _, is_sent, place in call.result if is_sent)
