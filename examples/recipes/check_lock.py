"""A lock that expires, with fencing tokens."""

import sqlite3
import time

from fencepost import guarantee

TTL_S = 10
WAIT = TTL_S + 1


def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS lock (id INTEGER PRIMARY KEY, token, until)")
    return db


def acquire(db):
    """Return a token, or None if the lock is held."""
    take = "INSERT INTO lock VALUES (1, 1, :until) ON CONFLICT DO UPDATE SET token = token + 1, until = :until"
    now = time.time()
    rows = db.execute(f"{take} WHERE until <= :now RETURNING token", {"now": now, "until": now + TTL_S}).fetchall()
    return rows[0][0] if rows else None


def release(db, acquire):
    return db.execute("UPDATE lock SET until = 0 WHERE token = ? AND until > ?", (acquire, time.time())).rowcount == 1


def _holder(past, now):
    """Return the call of acquire() that holds the lock, or None."""
    changes = [each for each in past if each.result]
    if changes and changes[-1].function == "acquire" and now < changes[-1].time + TTL_S:
        return changes[-1]


@guarantee(acquire)
def one_holder(past, call):
    """The lock is granted exactly when nobody holds it."""
    return (call.result is not None) == (_holder(past, call.time) is None)


@guarantee(acquire)
def tokens_grow(past, call):
    """Each token is greater than all before it."""
    tokens = [each.result for each in past.of(acquire) if each.result]
    if call.result and tokens:
        return call.result > max(tokens)


@guarantee(release)
def fenced(past, call):
    """Only the holder can release the lock."""
    return call.result == (call.acquire is _holder(past, call.time))
