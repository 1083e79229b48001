"""Job queue in SQLite for delivery workers that may crash at any moment.

Two decorators keep the queue functions short:

* ``@checked(name=rule, ...)`` refuses bad arguments with ValueError before the
  function runs.
* ``@transactional`` runs the function inside one write transaction on its
  ``con`` argument and calls the ``after-commit`` hook if something changed.

Delivery is "at least once": a job whose worker died after sending is sent
again, so the receiver has to drop duplicates by id.
"""

import contextlib
import functools
import inspect
import math
import os
import sqlite3
import string

ID_CHARACTERS = frozenset(string.ascii_letters + string.digits + "_-")


class Conflict(Exception):
    """Same id, different quantity."""


class Retryable(Exception):
    """Raised by send() when trying again later makes sense."""


class Permanent(Exception):
    """Raised by send() when trying again makes no sense."""


class BadAck(Exception):
    """send() returned something other than True."""


# Rules: functions that tell whether a value is acceptable.


def integer(low, high):
    # An exact int; isinstance() would let True and False through.
    return lambda value: type(value) is int and low <= value <= high


def identifier(value):
    return type(value) is str and 1 <= len(value) <= 64 and ID_CHARACTERS.issuperset(value)


def ratio(value):
    return type(value) in (int, float) and 0 <= value <= 1


def one_of(*choices):
    return lambda value: type(value) is str and value in choices


def record(**rules):
    """A dict with exactly these keys, each value following its own rule."""

    def rule(value):
        return (
            type(value) is dict
            and value.keys() == rules.keys()
            and all(accepts(value[key]) for key, accepts in rules.items())
        )

    return rule


timestamp = integer(0, 10**15 - 60_000)
duration = integer(1, 60_000)
quantity = integer(1, 1000)
attempt_count = integer(1, 16)
large_number = integer(1, 10**15)


# Decorators


def bind(signature, args, kwargs):
    call = signature.bind(*args, **kwargs)
    call.apply_defaults()
    return call


def checked(**rules):
    """Check the named arguments, in the given order, before the call."""

    def decorate(function):
        signature = inspect.signature(function)

        @functools.wraps(function)
        def wrapper(*args, **kwargs):
            given = bind(signature, args, kwargs).arguments
            for name, accepts in rules.items():
                if not accepts(given[name]):
                    raise ValueError(f"{function.__name__}: invalid {name}")
            return function(*args, **kwargs)

        return wrapper

    return decorate


def transactional(function):
    """Run the function in a write transaction on its ``con`` argument.

    An error before the commit rolls everything back.  A result of None or False
    means that there was nothing to do, so the ``after-commit`` hook is skipped.
    """
    signature = inspect.signature(function)

    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        given = bind(signature, args, kwargs).arguments
        con = given["con"]
        con.execute("BEGIN IMMEDIATE")
        try:
            result = function(*args, **kwargs)
            con.execute("COMMIT")
        except BaseException:
            if con.in_transaction:
                con.execute("ROLLBACK")
            raise
        if result:
            call_hook(given.get("fault"), "after-commit")
        return result

    return wrapper


def call_hook(fault, point):
    if fault is not None:
        fault(point)


def fetch_one(con, sql, parameters):
    """Return the first row with access by column name, or None."""
    # Set on the cursor only: the connection belongs to the caller.
    cursor = con.cursor()
    cursor.row_factory = sqlite3.Row
    return cursor.execute(sql, parameters).fetchone()


# Queue


@checked(attempt=attempt_count, base_ms=duration, cap_ms=duration, jitter=ratio)
def retry_delay(attempt, base_ms, cap_ms, jitter):
    """Milliseconds to wait after the given attempt failed."""
    if cap_ms < base_ms:
        raise ValueError("retry_delay: cap_ms is below base_ms")
    return math.floor(min(cap_ms, base_ms * 2 ** (attempt - 1)) * jitter)


def open_queue(path):
    """Open a queue file; existing tables and their rows stay as they are."""
    con = sqlite3.connect(path, timeout=1, isolation_level=None)
    try:
        con.execute("PRAGMA journal_mode=DELETE")
        con.execute("PRAGMA synchronous=FULL")
        create_tables(con)
    except BaseException:
        con.close()
        raise
    return con


@transactional
def create_tables(con):
    con.execute(
        """
        CREATE TABLE IF NOT EXISTS jobs (seq INTEGER PRIMARY KEY AUTOINCREMENT,
          id TEXT NOT NULL UNIQUE, qty INTEGER NOT NULL,
          status TEXT NOT NULL CHECK(status IN ('pending','leased','done','dead')),
          attempts INTEGER NOT NULL, max_attempts INTEGER NOT NULL, token INTEGER NOT NULL,
          available_at INTEGER NOT NULL, deadline INTEGER NOT NULL,
          owner TEXT, lease_until INTEGER, reason TEXT)
        """
    )
    con.execute(
        """
        CREATE TABLE IF NOT EXISTS redrives (seq INTEGER PRIMARY KEY AUTOINCREMENT,
          id TEXT NOT NULL, token INTEGER NOT NULL, at_ms INTEGER NOT NULL, note TEXT NOT NULL)
        """
    )


@checked(
    event=record(id=identifier, qty=quantity),
    now_ms=timestamp,
    ttl_ms=duration,
    max_attempts=attempt_count,
)
@transactional
def enqueue(con, event, now_ms, ttl_ms, max_attempts=3):
    """Accept a job; False means it had been accepted before."""
    job = fetch_one(con, "SELECT qty FROM jobs WHERE id = :id", event)
    if job is None:
        con.execute(
            "INSERT INTO jobs (id, qty, status, attempts, max_attempts, token,"
            " available_at, deadline) VALUES (?, ?, 'pending', 0, ?, 0, ?, ?)",
            (event["id"], event["qty"], max_attempts, now_ms, now_ms + ttl_ms),
        )
        return True
    if job["qty"] != event["qty"]:
        raise Conflict(f"{event['id']}: qty is {job['qty']}, got {event['qty']}")
    return False


@checked(owner=identifier, now_ms=timestamp, lease_ms=duration)
@transactional
def claim(con, owner, now_ms, lease_ms=1000, fault=None):
    """Reserve the first available job and return a ticket for it, or None."""
    # A job is free if it is pending or if its lease has run out.  First set
    # aside the free jobs that have no time or no attempts left ...
    free = "(status = 'pending' OR status = 'leased' AND lease_until <= :now)"
    con.execute(
        f"""
        UPDATE jobs SET status = 'dead', reason = 'deadline', owner = NULL, lease_until = NULL
        WHERE {free} AND deadline <= :now
        """,
        {"now": now_ms},
    )
    con.execute(
        f"""
        UPDATE jobs SET status = 'dead', reason = 'exhausted', owner = NULL, lease_until = NULL
        WHERE {free} AND attempts >= max_attempts
        """,
        {"now": now_ms},
    )
    # ... then take the first of the others, unless it waits for its retry.
    job = fetch_one(
        con,
        f"""
        SELECT * FROM jobs
        WHERE {free} AND (status = 'leased' OR available_at <= :now)
        ORDER BY seq LIMIT 1
        """,
        {"now": now_ms},
    )
    if job is None:
        return None

    ticket = {
        "id": job["id"],
        "qty": job["qty"],
        "owner": owner,
        "token": job["token"] + 1,
        "attempt": job["attempts"] + 1,
        "lease_until": min(now_ms + lease_ms, job["deadline"]),
    }
    con.execute(
        """
        UPDATE jobs SET status = 'leased', owner = :owner, token = :token,
          attempts = :attempt, lease_until = :lease_until, reason = NULL
        WHERE id = :id
        """,
        ticket,
    )
    call_hook(fault, "after-claim")
    return ticket


def is_current(job, ticket, now_ms):
    """Is this ticket the one the job is leased with, and still in time?"""
    return (
        job is not None
        and job["status"] == "leased"
        and job["qty"] == ticket["qty"]
        and job["owner"] == ticket["owner"]
        and job["token"] == ticket["token"]
        and job["attempts"] == ticket["attempt"]
        and job["lease_until"] == ticket["lease_until"]
        and now_ms < job["lease_until"]
        and now_ms < job["deadline"]
    )


@checked(
    ticket=record(
        id=identifier,
        qty=quantity,
        owner=identifier,
        token=large_number,
        attempt=attempt_count,
        lease_until=large_number,
    ),
    outcome=one_of("ok", "retry", "permanent"),
    now_ms=timestamp,
    delay_ms=integer(0, 60_000),
)
@transactional
def finish(con, ticket, outcome, now_ms, delay_ms=0, fault=None):
    """Settle a claimed job and return its new status; False for an old ticket."""
    job = fetch_one(con, "SELECT * FROM jobs WHERE id = :id", {"id": ticket["id"]})
    if not is_current(job, ticket, now_ms):
        return False

    if outcome == "ok":
        status, reason = "done", None
    elif outcome == "permanent":
        status, reason = "dead", "permanent"
    elif job["attempts"] >= job["max_attempts"]:
        status, reason = "dead", "exhausted"
    elif now_ms + delay_ms >= job["deadline"]:
        status, reason = "dead", "deadline"
    else:
        status, reason = "pending", "retry"

    con.execute(
        "UPDATE jobs SET status = ?, reason = ?, available_at = ?, owner = NULL,"
        " lease_until = NULL WHERE id = ?",
        (status, reason, now_ms + delay_ms if status == "pending" else now_ms, job["id"]),
    )
    call_hook(fault, "after-finish")
    return status


@checked(job_id=identifier, now_ms=timestamp, ttl_ms=duration, note=identifier)
@transactional
def redrive(con, job_id, now_ms, ttl_ms, note, fault=None):
    """Return a dead job to the queue, with an entry in the audit table."""
    job = fetch_one(con, "SELECT status, token FROM jobs WHERE id = ?", (job_id,))
    if job is None or job["status"] != "dead":
        raise ValueError(f"redrive: {job_id} is not a dead job")

    con.execute(
        "INSERT INTO redrives (id, token, at_ms, note) VALUES (?, ?, ?, ?)",
        (job_id, job["token"], now_ms, note),
    )
    call_hook(fault, "after-audit")
    # The token keeps counting, otherwise an old ticket could fit again.
    con.execute(
        "UPDATE jobs SET status = 'pending', attempts = 0, available_at = ?, deadline = ?,"
        " owner = NULL, lease_until = NULL, reason = NULL WHERE id = ?",
        (now_ms, now_ms + ttl_ms, job_id),
    )
    call_hook(fault, "after-redrive")
    return True


# Worker


@checked(jitter=ratio)
def run_once(con, owner, clock, send, jitter, lease_ms=1000):
    """Process at most one job; the send happens outside any transaction."""
    claimed_at = clock()
    ticket = claim(con, owner, claimed_at, lease_ms)
    if ticket is None:
        return None

    outcome, delay_ms = "ok", 0
    try:
        answer = send({"id": ticket["id"], "qty": ticket["qty"]})
    except Retryable:
        outcome, delay_ms = "retry", retry_delay(ticket["attempt"], 100, 1000, jitter)
    except Permanent:
        outcome = "permanent"
    else:
        if answer is not True:
            raise BadAck(f"{ticket['id']}: {answer!r}")

    finished_at = clock()
    if not timestamp(finished_at) or finished_at < claimed_at:
        raise ValueError("run_once: the clock is invalid or went backwards")
    status = finish(con, ticket, outcome, finished_at, delay_ms)
    return {"id": ticket["id"], "token": ticket["token"], "status": status or "stale"}


def run_file(path, owner, clock, send, jitter, lease_ms=1000):
    """Process at most one job of an existing queue file."""
    if not os.path.isfile(path):
        raise FileNotFoundError(f"no such queue: {path}")
    with contextlib.closing(open_queue(path)) as con:
        return run_once(con, owner, clock, send, jitter, lease_ms)
