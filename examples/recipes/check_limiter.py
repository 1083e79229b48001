"""A rate limiter with a sliding window."""

import sqlite3
import time

from fencepost import guarantee

LIMIT = 2
WINDOW_S = 10
WAIT = WINDOW_S + 1


def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.execute("CREATE TABLE IF NOT EXISTS hits (user, at)")
    return db


def allow(db, user: str):
    now = time.time()
    recent = "SELECT count(*) FROM hits WHERE user = :user AND at > :start"
    values = {"user": user, "now": now, "start": now - WINDOW_S, "limit": LIMIT}
    return db.execute(f"INSERT INTO hits SELECT :user, :now WHERE ({recent}) < :limit", values).rowcount == 1


@guarantee(allow)
def within_the_limit(past, call):
    """A call is allowed exactly when its user has had fewer than the limit within the window."""
    recent = [each for each in past if each.user == call.user and each.result and each.time > call.time - WINDOW_S]
    return call.result == (len(recent) < LIMIT)
