"""Job queue for several workers, kept in SQLite and mostly written in SQL.

The decisions (which job is next, is this lease still good, what happens after
a failure) are made by the statements at the top of this file; the functions
below them check arguments and run the statements in order.

Needs SQLite 3.35 or newer for RETURNING.
"""

import math
import os
import re
import sqlite3

SETUP = """
PRAGMA journal_mode = DELETE;
PRAGMA synchronous = FULL;
BEGIN IMMEDIATE;
CREATE TABLE IF NOT EXISTS jobs (seq INTEGER PRIMARY KEY AUTOINCREMENT,
  id TEXT NOT NULL UNIQUE, qty INTEGER NOT NULL,
  status TEXT NOT NULL CHECK(status IN ('pending','leased','done','dead')),
  attempts INTEGER NOT NULL, max_attempts INTEGER NOT NULL, token INTEGER NOT NULL,
  available_at INTEGER NOT NULL, deadline INTEGER NOT NULL,
  owner TEXT, lease_until INTEGER, reason TEXT);
CREATE TABLE IF NOT EXISTS redrives (seq INTEGER PRIMARY KEY AUTOINCREMENT,
  id TEXT NOT NULL, token INTEGER NOT NULL, at_ms INTEGER NOT NULL, note TEXT NOT NULL);
COMMIT;
"""

# Returns a row only if the job is new.
ADD_JOB = """
INSERT INTO jobs (id, qty, status, attempts, max_attempts, token, available_at, deadline)
VALUES (:id, :qty, 'pending', 0, :max_attempts, 0, :now, :now + :ttl)
ON CONFLICT (id) DO NOTHING
RETURNING seq
"""

BURY_JOBS = """
UPDATE jobs
SET status = 'dead',
    reason = CASE WHEN deadline <= :now THEN 'deadline' ELSE 'exhausted' END,
    owner = NULL,
    lease_until = NULL
WHERE (status = 'pending' OR (status = 'leased' AND lease_until <= :now))
  AND (deadline <= :now OR attempts >= max_attempts)
"""

LEASE_JOB = """
UPDATE jobs
SET status = 'leased',
    attempts = attempts + 1,
    token = token + 1,
    owner = :owner,
    lease_until = min(:now + :lease, deadline),
    reason = NULL
WHERE seq = (SELECT seq FROM jobs
             WHERE (status = 'pending' AND available_at <= :now)
                OR (status = 'leased' AND lease_until <= :now)
             ORDER BY seq
             LIMIT 1)
RETURNING id, qty, owner, token, attempts, lease_until
"""

# "held" is the job if the ticket is still good for it, otherwise empty.  The
# reason says it all: the new status and the next date follow from it.
FINISH_JOB = """
WITH held AS (
    SELECT seq AS held_seq,
           CASE WHEN :outcome = 'ok' THEN NULL
                WHEN :outcome = 'permanent' THEN 'permanent'
                WHEN attempts >= max_attempts THEN 'exhausted'
                WHEN :now + :delay >= deadline THEN 'deadline'
                ELSE 'retry'
           END AS verdict
    FROM jobs
    WHERE id = :id AND status = 'leased' AND qty = :qty AND owner = :owner
      AND token = :token AND attempts = :attempt AND lease_until = :lease_until
      AND :now < lease_until AND :now < deadline
)
UPDATE jobs
SET status = CASE WHEN verdict IS NULL THEN 'done'
                  WHEN verdict = 'retry' THEN 'pending'
                  ELSE 'dead'
             END,
    reason = verdict,
    available_at = CASE WHEN verdict = 'retry' THEN :now + :delay ELSE :now END,
    owner = NULL,
    lease_until = NULL
FROM held
WHERE seq = held_seq
RETURNING status
"""

# Returns a row only if the job exists and is dead.
AUDIT_REDRIVE = """
INSERT INTO redrives (id, token, at_ms, note)
SELECT id, token, :now, :note FROM jobs WHERE id = :id AND status = 'dead'
RETURNING seq
"""

REVIVE_JOB = """
UPDATE jobs
SET status = 'pending', attempts = 0, available_at = :now, deadline = :now + :ttl,
    owner = NULL, lease_until = NULL, reason = NULL
WHERE id = :id
"""

TICKET = ("id", "qty", "owner", "token", "attempt", "lease_until")


class Conflict(Exception):
    """A job with this id but another quantity exists."""


class Retryable(Exception):
    """Sending failed; try again later."""


class Permanent(Exception):
    """Sending failed; do not try again."""


class BadAck(Exception):
    """Sending did not return True."""


def _int(value, low, high):
    return type(value) is int and low <= value <= high  # type(): no bools


def _name(value):
    return type(value) is str and re.fullmatch("[A-Za-z0-9_-]{1,64}", value) is not None


def _time(value):
    return _int(value, 0, 10**15 - 60000)


def _ratio(value):
    return type(value) in (int, float) and 0 <= value <= 1


def _require(**checks):
    bad = [name for name, ok in checks.items() if not ok]
    if bad:
        raise ValueError("invalid " + ", ".join(bad))


def _begin(con):
    """Take the write lock.  Use as "with _begin(con):".

    The connection itself is the context manager: it commits at the end of the
    block and rolls back if the block, or the commit, fails.
    """
    con.execute("BEGIN IMMEDIATE")
    return con


def retry_delay(attempt, base_ms, cap_ms, jitter):
    """Milliseconds to wait after the given attempt."""
    _require(attempt=_int(attempt, 1, 16), base_ms=_int(base_ms, 1, 60000), jitter=_ratio(jitter))
    _require(cap_ms=_int(cap_ms, base_ms, 60000))
    return math.floor(min(cap_ms, base_ms << (attempt - 1)) * jitter)


def open_queue(path):
    """Open a queue file and make sure that it has its tables."""
    con = sqlite3.connect(path, timeout=1, isolation_level=None)
    try:
        con.executescript(SETUP)
    except BaseException:
        con.close()
        raise
    return con


def enqueue(con, event, now_ms, ttl_ms, max_attempts=3):
    """Add a job and return True; return False if the same job is there already."""
    _require(event=type(event) is dict and event.keys() == {"id", "qty"})
    _require(
        id=_name(event["id"]),
        qty=_int(event["qty"], 1, 1000),
        now_ms=_time(now_ms),
        ttl_ms=_int(ttl_ms, 1, 60000),
        max_attempts=_int(max_attempts, 1, 16),
    )
    values = {**event, "now": now_ms, "ttl": ttl_ms, "max_attempts": max_attempts}
    with _begin(con):
        if con.execute(ADD_JOB, values).fetchone():
            return True
        (same,) = con.execute("SELECT qty = :qty FROM jobs WHERE id = :id", values).fetchone()
        if not same:
            raise Conflict(f"{event['id']} exists with another quantity")
        con.rollback()  # nothing was added, so do not use up a seq either
        return False


def claim(con, owner, now_ms, lease_ms=1000, fault=None):
    """Lease the next job to owner.  Returns its ticket, or None."""
    _require(owner=_name(owner), now_ms=_time(now_ms), lease_ms=_int(lease_ms, 1, 60000))
    with _begin(con):
        con.execute(BURY_JOBS, {"now": now_ms})
        row = con.execute(
            LEASE_JOB, {"owner": owner, "now": now_ms, "lease": lease_ms}
        ).fetchone()
        if row and fault is not None:
            fault("after-claim")
    if not row:
        return None
    if fault is not None:
        fault("after-commit")
    return dict(zip(TICKET, row))


def finish(con, ticket, outcome, now_ms, delay_ms=0, fault=None):
    """Record how the delivery went.  Returns the new status, or False if the
    ticket is out of date."""
    _require(ticket=isinstance(ticket, dict) and ticket.keys() == set(TICKET))
    _require(
        id=_name(ticket["id"]),
        qty=_int(ticket["qty"], 1, 1000),
        owner=_name(ticket["owner"]),
        token=_int(ticket["token"], 1, 10**15),
        attempt=_int(ticket["attempt"], 1, 16),
        lease_until=_int(ticket["lease_until"], 1, 10**15),
        outcome=type(outcome) is str and outcome in ("ok", "retry", "permanent"),
        now_ms=_time(now_ms),
        delay_ms=_int(delay_ms, 0, 60000),
    )
    values = {**ticket, "outcome": outcome, "now": now_ms, "delay": delay_ms}
    with _begin(con):
        row = con.execute(FINISH_JOB, values).fetchone()
        if row and fault is not None:
            fault("after-finish")
    if not row:
        return False
    if fault is not None:
        fault("after-commit")
    return row[0]


def redrive(con, job_id, now_ms, ttl_ms, note, fault=None):
    """Give a dead job a new chance and note it in the redrives table."""
    _require(
        job_id=_name(job_id), now_ms=_time(now_ms), ttl_ms=_int(ttl_ms, 1, 60000), note=_name(note)
    )
    values = {"id": job_id, "now": now_ms, "ttl": ttl_ms, "note": note}
    with _begin(con):
        if not con.execute(AUDIT_REDRIVE, values).fetchone():
            raise ValueError(f"{job_id} is not a dead job")
        if fault is not None:
            fault("after-audit")
        con.execute(REVIVE_JOB, values)
        if fault is not None:
            fault("after-redrive")
    if fault is not None:
        fault("after-commit")
    return True


def run_once(con, owner, clock, send, jitter, lease_ms=1000):
    """Claim one job, send it, record the result.  Returns None if idle."""
    _require(jitter=_ratio(jitter))
    start = clock()
    ticket = claim(con, owner, start, lease_ms)
    if ticket is None:
        return None
    delay = 0
    try:
        # Not the ticket itself: send() may change what it is given.
        if send({"id": ticket["id"], "qty": ticket["qty"]}) is not True:
            raise BadAck(f"no proper answer for {ticket['id']}")
        outcome = "ok"
    except Retryable:
        outcome = "retry"
        delay = retry_delay(ticket["attempt"], 100, 1000, jitter)
    except Permanent:
        outcome = "permanent"
    end = clock()
    _require(clock=_time(end) and end >= start)
    status = finish(con, ticket, outcome, end, delay) or "stale"
    return {"id": ticket["id"], "token": ticket["token"], "status": status}


def run_file(path, owner, clock, send, jitter, lease_ms=1000):
    """Like run_once(), for a queue file that must exist."""
    if not os.path.isfile(path):
        raise FileNotFoundError(path)
    con = open_queue(path)
    try:
        return run_once(con, owner, clock, send, jitter, lease_ms)
    finally:
        con.close()
