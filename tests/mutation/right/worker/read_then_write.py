"""Snack delivery queue: lease a job, send it, record the result.

Every operation works the same way: take the write lock, read the jobs that
matter as plain dicts, decide in Python what should happen to them, write the
changed ones back and commit.  SQL is only used to load and to store.

The send itself happens without any lock.  A worker can therefore die after the
receiver accepted a job but before the queue knows about it.  The next worker
then sends the job again, and the receiver must ignore the duplicate.
"""

import math
import re
import sqlite3
from pathlib import Path

LATEST = 10**15
LATEST_NOW = LATEST - 60000

TABLES = {
    "jobs": """
        CREATE TABLE jobs (seq INTEGER PRIMARY KEY AUTOINCREMENT,
          id TEXT NOT NULL UNIQUE, qty INTEGER NOT NULL,
          status TEXT NOT NULL CHECK(status IN ('pending','leased','done','dead')),
          attempts INTEGER NOT NULL, max_attempts INTEGER NOT NULL, token INTEGER NOT NULL,
          available_at INTEGER NOT NULL, deadline INTEGER NOT NULL,
          owner TEXT, lease_until INTEGER, reason TEXT)""",
    "redrives": """
        CREATE TABLE redrives (seq INTEGER PRIMARY KEY AUTOINCREMENT,
          id TEXT NOT NULL, token INTEGER NOT NULL, at_ms INTEGER NOT NULL, note TEXT NOT NULL)""",
}

JOB_COLUMNS = (
    "id", "qty", "status", "attempts", "max_attempts", "token",
    "available_at", "deadline", "owner", "lease_until", "reason",
)


class Conflict(Exception):
    pass


class Retryable(Exception):
    pass


class Permanent(Exception):
    pass


class BadAck(Exception):
    pass


# --- input checks -----------------------------------------------------------


def is_int(value, low, high):
    return type(value) is int and low <= value <= high  # type(): True is no number here


def is_name(value):
    return type(value) is str and re.fullmatch("[A-Za-z0-9_-]{1,64}", value) is not None


def is_jitter(value):
    return type(value) in (int, float) and 0 <= value <= 1  # false for nan as well


def require(condition, message):
    if not condition:
        raise ValueError(message)


# --- loading and storing ----------------------------------------------------


def read_jobs(con, where, *values):
    """Return the matching jobs as dicts, oldest first."""
    rows = con.execute(
        f"SELECT {', '.join(JOB_COLUMNS)} FROM jobs WHERE {where} ORDER BY seq", values
    ).fetchall()
    return [dict(zip(JOB_COLUMNS, row)) for row in rows]


def read_job(con, job_id):
    jobs = read_jobs(con, "id = ?", job_id)
    return jobs[0] if jobs else None


def insert_job(con, job):
    placeholders = ", ".join(f":{column}" for column in JOB_COLUMNS)
    con.execute(f"INSERT INTO jobs ({', '.join(JOB_COLUMNS)}) VALUES ({placeholders})", job)


def update_job(con, job):
    con.execute(
        """UPDATE jobs SET status = :status, attempts = :attempts, token = :token,
             available_at = :available_at, deadline = :deadline,
             owner = :owner, lease_until = :lease_until, reason = :reason
           WHERE id = :id""",
        job,
    )


# --- the queue --------------------------------------------------------------
#
# "with con" commits at the end of the block and rolls back if anything in it
# (or the commit itself) fails.  It does not begin a transaction, so each block
# starts with its own BEGIN IMMEDIATE.


def retry_delay(attempt, base_ms, cap_ms, jitter):
    """Exponential backoff with a cap, scaled by the given jitter (0 to 1)."""
    require(is_int(attempt, 1, 16), "attempt must be an int from 1 to 16")
    require(is_int(base_ms, 1, 60000), "base_ms must be an int from 1 to 60000")
    require(is_int(cap_ms, base_ms, 60000), "cap_ms must be an int from base_ms to 60000")
    require(is_jitter(jitter), "jitter must be a number from 0 to 1")
    delay = min(cap_ms, base_ms * 2 ** (attempt - 1))
    return math.floor(delay * jitter)


def open_queue(path):
    """Connect to the queue file and create whichever table is missing."""
    con = sqlite3.connect(path, timeout=1, isolation_level=None)
    try:
        con.execute("PRAGMA journal_mode=DELETE")
        con.execute("PRAGMA synchronous=FULL")
        with con:
            con.execute("BEGIN IMMEDIATE")
            rows = con.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall()
            existing = {name for (name,) in rows}
            for name, create in TABLES.items():
                if name not in existing:
                    con.execute(create)
    except BaseException:
        con.close()
        raise
    return con


def enqueue(con, event, now_ms, ttl_ms, max_attempts=3):
    """Store a new job and return True; return False if it is already there."""
    require(type(event) is dict and event.keys() == {"id", "qty"}, "event needs only id and qty")
    require(is_name(event["id"]), "invalid id")
    require(is_int(event["qty"], 1, 1000), "qty must be an int from 1 to 1000")
    require(is_int(now_ms, 0, LATEST_NOW), "invalid now_ms")
    require(is_int(ttl_ms, 1, 60000), "ttl_ms must be an int from 1 to 60000")
    require(is_int(max_attempts, 1, 16), "max_attempts must be an int from 1 to 16")

    with con:
        con.execute("BEGIN IMMEDIATE")
        job = read_job(con, event["id"])
        if job is None:
            insert_job(con, {
                "id": event["id"],
                "qty": event["qty"],
                "status": "pending",
                "attempts": 0,
                "max_attempts": max_attempts,
                "token": 0,
                "available_at": now_ms,
                "deadline": now_ms + ttl_ms,
                "owner": None,
                "lease_until": None,
                "reason": None,
            })
            return True
        if job["qty"] != event["qty"]:
            raise Conflict(f"job {job['id']} exists with qty {job['qty']}, not {event['qty']}")
        return False


def claim(con, owner, now_ms, lease_ms=1000, fault=None):
    """Lease the oldest available job; return its ticket or None."""
    require(is_name(owner), "invalid owner")
    require(is_int(now_ms, 0, LATEST_NOW), "invalid now_ms")
    require(is_int(lease_ms, 1, 60000), "lease_ms must be an int from 1 to 60000")

    with con:
        con.execute("BEGIN IMMEDIATE")
        chosen = None
        for job in read_jobs(con, "status IN ('pending', 'leased')"):
            if job["status"] == "leased" and job["lease_until"] > now_ms:
                continue  # another worker holds the lease
            if job["deadline"] <= now_ms or job["attempts"] >= job["max_attempts"]:
                job["reason"] = "deadline" if job["deadline"] <= now_ms else "exhausted"
                job["status"] = "dead"
                job["owner"] = None
                job["lease_until"] = None
                update_job(con, job)
            elif chosen is None and (job["status"] == "leased" or job["available_at"] <= now_ms):
                chosen = job  # keep going: later jobs may still have to be set to dead

        if chosen is None:
            return None
        chosen["status"] = "leased"
        chosen["attempts"] += 1
        chosen["token"] += 1
        chosen["owner"] = owner
        chosen["lease_until"] = min(now_ms + lease_ms, chosen["deadline"])
        chosen["reason"] = None
        update_job(con, chosen)
        if fault is not None:
            fault("after-claim")

    if fault is not None:
        fault("after-commit")
    return ticket_of(chosen)


def ticket_of(job):
    """The ticket that belongs to the current lease of a job."""
    return {
        "id": job["id"],
        "qty": job["qty"],
        "owner": job["owner"],
        "token": job["token"],
        "attempt": job["attempts"],
        "lease_until": job["lease_until"],
    }


def finish(con, ticket, outcome, now_ms, delay_ms=0, fault=None):
    """Record how a leased job went; return its new status.

    Return False, and change nothing, if the ticket is no longer valid.
    """
    require(
        isinstance(ticket, dict)
        and ticket.keys() == {"id", "qty", "owner", "token", "attempt", "lease_until"}
        and is_name(ticket["id"])
        and is_int(ticket["qty"], 1, 1000)
        and is_name(ticket["owner"])
        and is_int(ticket["token"], 1, LATEST)
        and is_int(ticket["attempt"], 1, 16)
        and is_int(ticket["lease_until"], 1, LATEST),
        "invalid ticket",
    )
    require(
        isinstance(outcome, str) and outcome in ("ok", "retry", "permanent"),
        "outcome must be ok, retry or permanent",
    )
    require(is_int(now_ms, 0, LATEST_NOW), "invalid now_ms")
    require(is_int(delay_ms, 0, 60000), "delay_ms must be an int from 0 to 60000")

    with con:
        con.execute("BEGIN IMMEDIATE")
        job = read_job(con, ticket["id"])
        if job is None or job["status"] != "leased" or ticket_of(job) != ticket:
            return False
        if now_ms >= job["lease_until"] or now_ms >= job["deadline"]:
            return False

        job["available_at"] = now_ms
        job["owner"] = None
        job["lease_until"] = None
        if outcome == "ok":
            job["status"], job["reason"] = "done", None
        elif outcome == "permanent":
            job["status"], job["reason"] = "dead", "permanent"
        elif job["attempts"] >= job["max_attempts"]:
            job["status"], job["reason"] = "dead", "exhausted"
        elif now_ms + delay_ms >= job["deadline"]:
            job["status"], job["reason"] = "dead", "deadline"
        else:
            job["status"], job["reason"] = "pending", "retry"
            job["available_at"] = now_ms + delay_ms
        update_job(con, job)
        if fault is not None:
            fault("after-finish")

    if fault is not None:
        fault("after-commit")
    return job["status"]


def redrive(con, job_id, now_ms, ttl_ms, note, fault=None):
    """Put a dead job back into the queue and keep an audit record with the note."""
    require(is_name(job_id), "invalid job_id")
    require(is_int(now_ms, 0, LATEST_NOW), "invalid now_ms")
    require(is_int(ttl_ms, 1, 60000), "ttl_ms must be an int from 1 to 60000")
    require(is_name(note), "invalid note")

    with con:
        con.execute("BEGIN IMMEDIATE")
        job = read_job(con, job_id)
        require(job is not None, f"no job {job_id}")
        require(job["status"] == "dead", f"job {job_id} is not dead")

        con.execute(
            "INSERT INTO redrives (id, token, at_ms, note) VALUES (?, ?, ?, ?)",
            (job_id, job["token"], now_ms, note),
        )
        if fault is not None:
            fault("after-audit")

        # New budget, same token: old tickets must never become valid again.
        job["status"] = "pending"
        job["attempts"] = 0
        job["available_at"] = now_ms
        job["deadline"] = now_ms + ttl_ms
        job["owner"] = None
        job["lease_until"] = None
        job["reason"] = None
        update_job(con, job)
        if fault is not None:
            fault("after-redrive")

    if fault is not None:
        fault("after-commit")
    return True


# --- the worker -------------------------------------------------------------


def run_once(con, owner, clock, send, jitter, lease_ms=1000):
    """Handle one job from claim to finish; return None if there is none."""
    require(is_jitter(jitter), "jitter must be a number from 0 to 1")

    start = clock()
    ticket = claim(con, owner, start, lease_ms)
    if ticket is None:
        return None

    # Any error not named here leaves the job leased: we do not know whether
    # the receiver got it, so the lease has to run out first.
    delay_ms = 0
    try:
        reply = send({"id": ticket["id"], "qty": ticket["qty"]})
        if reply is not True:
            raise BadAck(f"receiver answered {reply!r}")
        outcome = "ok"
    except Retryable:
        outcome = "retry"
        delay_ms = retry_delay(ticket["attempt"], 100, 1000, jitter)
    except Permanent:
        outcome = "permanent"

    end = clock()
    require(is_int(end, 0, LATEST_NOW), "clock returned an invalid time")
    require(end >= start, "clock went backwards")

    status = finish(con, ticket, outcome, end, delay_ms)
    if status is False:
        status = "stale"
    return {"id": ticket["id"], "token": ticket["token"], "status": status}


def run_file(path, owner, clock, send, jitter, lease_ms=1000):
    """Open an existing queue file, handle one job and close the file again."""
    if not Path(path).is_file():
        raise FileNotFoundError(f"queue file not found: {path}")
    con = open_queue(path)
    try:
        return run_once(con, owner, clock, send, jitter, lease_ms)
    finally:
        con.close()
