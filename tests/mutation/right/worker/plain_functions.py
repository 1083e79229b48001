"""A small job queue in one SQLite file, shared by several delivery workers.

A worker claims a job for a limited time (a lease), sends it without holding
any database lock, and then records the outcome.  Each claim gives the job a
new token, so a worker whose lease has run out cannot overwrite the result of
the worker that took over.  A job may be sent more than once: the receiver has
to ignore an id it has already seen.

All times are integers in milliseconds.  Every function that writes opens its
own transaction and leaves none behind.
"""

import math
import os
import re
import sqlite3

MAX_NOW = 10**15 - 60000
TICKET_KEYS = {"id", "qty", "owner", "token", "attempt", "lease_until"}

CREATE_JOBS = """
CREATE TABLE IF NOT EXISTS jobs (seq INTEGER PRIMARY KEY AUTOINCREMENT,
  id TEXT NOT NULL UNIQUE, qty INTEGER NOT NULL,
  status TEXT NOT NULL CHECK(status IN ('pending','leased','done','dead')),
  attempts INTEGER NOT NULL, max_attempts INTEGER NOT NULL, token INTEGER NOT NULL,
  available_at INTEGER NOT NULL, deadline INTEGER NOT NULL,
  owner TEXT, lease_until INTEGER, reason TEXT)
"""
CREATE_REDRIVES = """
CREATE TABLE IF NOT EXISTS redrives (seq INTEGER PRIMARY KEY AUTOINCREMENT,
  id TEXT NOT NULL, token INTEGER NOT NULL, at_ms INTEGER NOT NULL, note TEXT NOT NULL)
"""


class Conflict(Exception):
    """The id is already queued with another quantity."""


class Retryable(Exception):
    """Raised by a sender: this delivery failed, a later one may succeed."""


class Permanent(Exception):
    """Raised by a sender: this delivery can never succeed."""


class BadAck(Exception):
    """The sender returned something other than True."""


# --- checking arguments ---------------------------------------------------

def check_int(name, value, low, high):
    # type() rather than isinstance(): True and False are not numbers here.
    if type(value) is not int or not low <= value <= high:
        raise ValueError(f"{name} must be an int from {low} to {high}")


def check_name(name, value):
    if type(value) is not str or not re.fullmatch(r"[A-Za-z0-9_-]{1,64}", value):
        raise ValueError(f"{name} must be 1-64 ASCII letters, digits, '_' or '-'")


def check_now(value):
    check_int("now_ms", value, 0, MAX_NOW)


def check_jitter(value):
    # NaN fails the comparison, so it is refused as well.
    if type(value) not in (int, float) or not 0 <= value <= 1:
        raise ValueError("jitter must be a number from 0 to 1")


def check_event(event):
    if type(event) is not dict or set(event) != {"id", "qty"}:
        raise ValueError("event must be a dict with exactly id and qty")
    check_name("id", event["id"])
    check_int("qty", event["qty"], 1, 1000)


def check_ticket(ticket):
    if type(ticket) is not dict or set(ticket) != TICKET_KEYS:
        raise ValueError("ticket must be a dict as returned by claim()")
    check_name("id", ticket["id"])
    check_name("owner", ticket["owner"])
    check_int("qty", ticket["qty"], 1, 1000)
    check_int("token", ticket["token"], 1, 10**15)
    check_int("attempt", ticket["attempt"], 1, 16)
    check_int("lease_until", ticket["lease_until"], 1, 10**15)


# --- small helpers --------------------------------------------------------

def rollback(con):
    # SQLite has already rolled back by itself after some errors.
    if con.in_transaction:
        con.execute("ROLLBACK")


def call_hook(fault, point):
    if fault is not None:
        fault(point)


def retry_delay(attempt, base_ms, cap_ms, jitter):
    """Return the capped exponential delay, scaled by jitter and rounded down."""
    check_int("attempt", attempt, 1, 16)
    check_int("base_ms", base_ms, 1, 60000)
    check_int("cap_ms", cap_ms, base_ms, 60000)
    check_jitter(jitter)
    return math.floor(min(cap_ms, base_ms * 2 ** (attempt - 1)) * jitter)


# --- the queue ------------------------------------------------------------

def open_queue(path):
    """Open the queue file, creating the tables that are missing."""
    con = sqlite3.connect(path, timeout=1, isolation_level=None)
    try:
        con.execute("PRAGMA journal_mode=DELETE")
        con.execute("PRAGMA synchronous=FULL")
        con.execute("BEGIN IMMEDIATE")
        con.execute(CREATE_JOBS)
        con.execute(CREATE_REDRIVES)
        con.execute("COMMIT")
    except BaseException:
        con.close()  # also rolls back
        raise
    return con


def enqueue(con, event, now_ms, ttl_ms, max_attempts=3):
    """Add a job.  Return False, changing nothing, if it is already there."""
    check_event(event)
    check_now(now_ms)
    check_int("ttl_ms", ttl_ms, 1, 60000)
    check_int("max_attempts", max_attempts, 1, 16)

    con.execute("BEGIN IMMEDIATE")
    try:
        row = con.execute("SELECT qty FROM jobs WHERE id = ?", (event["id"],)).fetchone()
        if row is not None and row[0] != event["qty"]:
            raise Conflict(f"{event['id']} is already queued with quantity {row[0]}")
        if row is None:
            con.execute(
                "INSERT INTO jobs (id, qty, status, attempts, max_attempts, token,"
                " available_at, deadline) VALUES (?, ?, 'pending', 0, ?, 0, ?, ?)",
                (event["id"], event["qty"], max_attempts, now_ms, now_ms + ttl_ms),
            )
        con.execute("COMMIT")
    except BaseException:
        rollback(con)
        raise
    return row is None


def bury_hopeless_jobs(con, now_ms):
    """Move unheld jobs that are too late or out of attempts to 'dead'."""
    unheld = "(status = 'pending' OR (status = 'leased' AND lease_until <= ?))"
    # The deadline goes first: it is the reason given when both are true.
    con.execute(
        "UPDATE jobs SET status = 'dead', reason = 'deadline', owner = NULL,"
        f" lease_until = NULL WHERE {unheld} AND deadline <= ?",
        (now_ms, now_ms),
    )
    con.execute(
        "UPDATE jobs SET status = 'dead', reason = 'exhausted', owner = NULL,"
        f" lease_until = NULL WHERE {unheld} AND attempts >= max_attempts",
        (now_ms,),
    )


def lease_next_job(con, owner, now_ms, lease_ms):
    """Lease the oldest job that is ready and return its ticket, or None."""
    row = con.execute(
        "SELECT seq, id, qty, token, attempts, deadline FROM jobs"
        " WHERE (status = 'pending' AND available_at <= ?)"
        " OR (status = 'leased' AND lease_until <= ?)"
        " ORDER BY seq LIMIT 1",
        (now_ms, now_ms),
    ).fetchone()
    if row is None:
        return None
    seq, job_id, qty, token, attempts, deadline = row
    ticket = {
        "id": job_id,
        "qty": qty,
        "owner": owner,
        "token": token + 1,
        "attempt": attempts + 1,
        "lease_until": min(now_ms + lease_ms, deadline),
    }
    con.execute(
        "UPDATE jobs SET status = 'leased', owner = ?, token = ?, attempts = ?,"
        " lease_until = ?, reason = NULL WHERE seq = ?",
        (owner, ticket["token"], ticket["attempt"], ticket["lease_until"], seq),
    )
    return ticket


def claim(con, owner, now_ms, lease_ms=1000, fault=None):
    """Lease one job to owner and return its ticket, or None if none is ready."""
    check_name("owner", owner)
    check_now(now_ms)
    check_int("lease_ms", lease_ms, 1, 60000)

    con.execute("BEGIN IMMEDIATE")
    try:
        bury_hopeless_jobs(con, now_ms)
        ticket = lease_next_job(con, owner, now_ms, lease_ms)
        if ticket is not None:
            call_hook(fault, "after-claim")
        con.execute("COMMIT")  # even without a ticket: keep the buried jobs
    except BaseException:
        rollback(con)
        raise
    if ticket is not None:
        call_hook(fault, "after-commit")
    return ticket


def ticket_is_current(con, ticket, now_ms):
    """Tell whether the ticket is the job's present lease, still running."""
    row = con.execute(
        "SELECT status, qty, owner, token, attempts, lease_until, deadline"
        " FROM jobs WHERE id = ?",
        (ticket["id"],),
    ).fetchone()
    if row is None:
        return False
    status, qty, owner, token, attempts, lease_until, deadline = row
    return (
        status == "leased"
        and qty == ticket["qty"]
        and owner == ticket["owner"]
        and token == ticket["token"]
        and attempts == ticket["attempt"]
        and lease_until == ticket["lease_until"]
        and now_ms < lease_until
        and now_ms < deadline
    )


def decide(con, job_id, outcome, retry_at):
    """Return the job's new (status, reason)."""
    if outcome == "ok":
        return "done", None
    if outcome == "permanent":
        return "dead", "permanent"
    attempts, max_attempts, deadline = con.execute(
        "SELECT attempts, max_attempts, deadline FROM jobs WHERE id = ?", (job_id,)
    ).fetchone()
    if attempts >= max_attempts:
        return "dead", "exhausted"
    if retry_at >= deadline:
        return "dead", "deadline"
    return "pending", "retry"


def finish(con, ticket, outcome, now_ms, delay_ms=0, fault=None):
    """Record the outcome of a leased job and return its new status.

    Returns False, changing nothing, if the ticket is no longer valid.
    """
    check_ticket(ticket)
    if not isinstance(outcome, str) or outcome not in ("ok", "retry", "permanent"):
        raise ValueError("outcome must be 'ok', 'retry' or 'permanent'")
    check_now(now_ms)
    check_int("delay_ms", delay_ms, 0, 60000)

    con.execute("BEGIN IMMEDIATE")
    try:
        if not ticket_is_current(con, ticket, now_ms):
            con.execute("ROLLBACK")
            return False
        status, reason = decide(con, ticket["id"], outcome, now_ms + delay_ms)
        available_at = now_ms + delay_ms if status == "pending" else now_ms
        con.execute(
            "UPDATE jobs SET status = ?, reason = ?, available_at = ?,"
            " owner = NULL, lease_until = NULL WHERE id = ?",
            (status, reason, available_at, ticket["id"]),
        )
        call_hook(fault, "after-finish")
        con.execute("COMMIT")
    except BaseException:
        rollback(con)
        raise
    call_hook(fault, "after-commit")
    return status


def redrive(con, job_id, now_ms, ttl_ms, note, fault=None):
    """Put a dead job back in the queue and write down who asked for it.

    The job gets new attempts and a new deadline.  Its token goes on counting,
    so tickets from before stay invalid.
    """
    check_name("job_id", job_id)
    check_now(now_ms)
    check_int("ttl_ms", ttl_ms, 1, 60000)
    check_name("note", note)

    con.execute("BEGIN IMMEDIATE")
    try:
        row = con.execute("SELECT status, token FROM jobs WHERE id = ?", (job_id,)).fetchone()
        if row is None or row[0] != "dead":
            raise ValueError(f"{job_id} is not a dead job")
        con.execute(
            "INSERT INTO redrives (id, token, at_ms, note) VALUES (?, ?, ?, ?)",
            (job_id, row[1], now_ms, note),
        )
        call_hook(fault, "after-audit")
        con.execute(
            "UPDATE jobs SET status = 'pending', attempts = 0, available_at = ?,"
            " deadline = ?, owner = NULL, lease_until = NULL, reason = NULL WHERE id = ?",
            (now_ms, now_ms + ttl_ms, job_id),
        )
        call_hook(fault, "after-redrive")
        con.execute("COMMIT")
    except BaseException:
        rollback(con)
        raise
    call_hook(fault, "after-commit")
    return True


# --- the worker -----------------------------------------------------------

def deliver(send, ticket):
    """Send the job once and return the outcome for finish()."""
    try:
        # A dict of its own: the sender may do with it what it likes.
        answer = send({"id": ticket["id"], "qty": ticket["qty"]})
    except Retryable:
        return "retry"
    except Permanent:
        return "permanent"
    if answer is not True:
        raise BadAck(f"sender returned {answer!r}")
    return "ok"


def run_once(con, owner, clock, send, jitter, lease_ms=1000):
    """Claim, send and finish one job; return None if there was none.

    After an unknown error the job stays leased, and is claimed again when the
    lease has run out.
    """
    check_jitter(jitter)
    started = clock()
    ticket = claim(con, owner, started, lease_ms)
    if ticket is None:
        return None

    outcome = deliver(send, ticket)
    delay = 0
    if outcome == "retry":
        delay = retry_delay(ticket["attempt"], 100, 1000, jitter)

    ended = clock()
    check_now(ended)
    if ended < started:
        raise ValueError("the clock went backwards")
    status = finish(con, ticket, outcome, ended, delay)
    if status is False:
        status = "stale"
    return {"id": ticket["id"], "token": ticket["token"], "status": status}


def run_file(path, owner, clock, send, jitter, lease_ms=1000):
    """Do run_once() on an existing queue file."""
    if not os.path.isfile(path):
        raise FileNotFoundError(f"no queue file at {path}")
    con = open_queue(path)
    try:
        return run_once(con, owner, clock, send, jitter, lease_ms)
    finally:
        con.close()
