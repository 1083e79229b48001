"""Order within a key, priority, backoff, dead letters and results, for a small queue on SQLite."""

import sqlite3
import time
from collections import Counter
from itertools import takewhile

from fencepost import QueueGuarantees, guarantee

ATTEMPTS = 3
BACKOFF_S = 10
MODEL = QueueGuarantees(lease_s=30, attempts=ATTEMPTS, require="stale-ack")

SCHEMA = """
PRAGMA synchronous = EXTRA;
CREATE TABLE IF NOT EXISTS jobs (
    id INTEGER PRIMARY KEY, job, key, priority, state DEFAULT 'ready', attempt DEFAULT 0, due DEFAULT 0, result
);
"""
NEXT = """
SELECT id FROM jobs AS this WHERE state = 'ready' AND due <= :now
AND NOT EXISTS (SELECT 1 FROM jobs WHERE key = this.key AND id < this.id AND state IN ('ready', 'running'))
ORDER BY priority DESC, id LIMIT 1
"""
MINE = "id = :id AND attempt = :attempt AND state = 'running'"
GIVE_BACK = f"state = iif(attempt < {ATTEMPTS}, 'ready', 'dead')"


def _run(db, sql, **values):
    return db.execute(sql, {"now": time.time(), **values})


def open(path):
    db = sqlite3.connect(path, isolation_level=None)
    db.executescript(SCHEMA)
    return db


def put(db, job, key=(None, "k"), priority=(0, 9)):
    db.execute("INSERT INTO jobs (job, key, priority) VALUES (?, ?, ?)", (job, key, priority))


def claim(db):
    start = f"UPDATE jobs SET state = 'running', attempt = attempt + 1, due = :now + 30 WHERE id = ({NEXT})"
    for job, id, attempt in _run(db, f"{start} RETURNING job, id, attempt").fetchall():
        return job, {"id": id, "attempt": attempt}
    return None


def ack(db, ticket):
    return _run(db, f"UPDATE jobs SET state = 'done', result = :attempt WHERE {MINE}", **ticket).rowcount


def nack(db, ticket):
    return _run(db, f"UPDATE jobs SET {GIVE_BACK}, due = :now + {BACKOFF_S} WHERE {MINE}", **ticket).rowcount


def sweep(db):
    _run(db, f"UPDATE jobs SET {GIVE_BACK} WHERE state = 'running' AND due < :now")


def dead_letters(db):
    return [job for (job,) in db.execute("SELECT job FROM jobs WHERE state = 'dead'")]


def result(db, job):
    return db.execute("SELECT max(result) FROM jobs WHERE job = ?", (job,)).fetchone()[0]


@guarantee(claim)
def in_order_per_key(past, call):
    """A job starts only when the earlier jobs with its key have ended."""
    keys = {each.job: each.key for each in past.of(put)}
    if keys.get(call.result):
        done = {each.ticket.result for each in past.of(ack) if each.result}
        attempts = Counter(each.result for each in past.of(claim))
        earlier = takewhile(lambda job: job != call.result, keys)
        return all(job in done or attempts[job] == ATTEMPTS for job in earlier if keys[job] == keys[call.result])


@guarantee(claim)
def urgent_first(past, call):
    """A job is not handed out while a more urgent one is new, or due for a retry."""
    priorities = {each.job: each.priority for each in past.of(put)}
    attempts = Counter(each.result for each in past.of(claim))
    retries = Counter(each.ticket.result for each in past.of(nack) if each.result and each.time + BACKOFF_S < call.time)
    due = [job for job in priorities if job != call.result and attempts[job] == retries[job] < ATTEMPTS]
    if call.result and due:
        return priorities[call.result] >= max(priorities[job] for job in due)


@guarantee(claim)
def backs_off(past, call):
    """A job that has failed waits before its next attempt."""
    failures = [each for each in past.of(nack) if each.result and each.ticket.result == call.result]
    if failures:
        return call.time >= failures[-1].time + BACKOFF_S


@guarantee(dead_letters)
def dead_letters_are_complete(past, call):
    """The dead letters are the jobs that have used up their attempts."""
    done = {each.ticket.result for each in past.of(ack) if each.result}
    attempts = Counter(each.result for each in past.of(claim) if each.result)
    return sorted(call.result) == sorted(job for job in attempts if attempts[job] == ATTEMPTS and job not in done)


@guarantee(result)
def result_of_the_winner(past, call):
    """A job has the result of the attempt whose ack was accepted, or else none."""
    claims = [each for each in past.of(claim) if each.result == call.job]
    winners = [claims.index(each.ticket) + 1 for each in past.of(ack) if each.result and each.ticket in claims]
    return call.result == next(iter(winners), None)
