"""A delivery worker on top of a job queue kept in one SQLite file.

A worker claims a job for a limited time, sends it while no transaction is
open, and then records how it went.  The record counts only while the worker's
ticket is still the current one, so a slow worker cannot overwrite the result
of the worker that took over.

Sending and recording are two separate steps.  If a worker dies between them
the job is sent again, and the receiver has to recognise the repeated id.

The functions at the end of the module are the public interface.  The classes
above them do the work.
"""

import math
import os
import re
import sqlite3
from dataclasses import asdict, dataclass, fields

MAX_NUMBER = 10**15
MAX_SPAN_MS = 60_000
MAX_NOW_MS = MAX_NUMBER - MAX_SPAN_MS
MAX_QTY = 1000
MAX_ATTEMPTS = 16

RETRY_BASE_MS = 100
RETRY_CAP_MS = 1000

SCHEMA = (
    """
    CREATE TABLE IF NOT EXISTS jobs (seq INTEGER PRIMARY KEY AUTOINCREMENT,
      id TEXT NOT NULL UNIQUE, qty INTEGER NOT NULL,
      status TEXT NOT NULL CHECK(status IN ('pending','leased','done','dead')),
      attempts INTEGER NOT NULL, max_attempts INTEGER NOT NULL, token INTEGER NOT NULL,
      available_at INTEGER NOT NULL, deadline INTEGER NOT NULL,
      owner TEXT, lease_until INTEGER, reason TEXT)
    """,
    """
    CREATE TABLE IF NOT EXISTS redrives (seq INTEGER PRIMARY KEY AUTOINCREMENT,
      id TEXT NOT NULL, token INTEGER NOT NULL, at_ms INTEGER NOT NULL, note TEXT NOT NULL)
    """,
)


class Conflict(Exception):
    """The id is already queued with a different quantity."""


class Retryable(Exception):
    """The delivery failed, but a later attempt may succeed."""


class Permanent(Exception):
    """The delivery failed and repeating it is pointless."""


class BadAck(Exception):
    """The receiver answered something other than True."""


def check_int(name, value, low, high):
    # type() rather than isinstance(): bool is a subclass of int.
    if type(value) is not int or not low <= value <= high:
        raise ValueError(f"{name} must be an int from {low} to {high}")


def check_identifier(name, value):
    if type(value) is not str or not re.fullmatch(r"[A-Za-z0-9_-]{1,64}", value):
        raise ValueError(f"{name} must be 1-64 ASCII letters, digits, '_' or '-'")


def check_jitter(value):
    # NaN and the infinities fail the range comparison too.
    if type(value) not in (int, float) or not 0 <= value <= 1:
        raise ValueError("jitter must be a number from 0 to 1")


def call_hook(fault, point):
    if fault is not None:
        fault(point)


@dataclass(frozen=True)
class Ticket:
    """Proof of one particular claim of one job."""

    id: str
    qty: int
    owner: str
    token: int
    attempt: int
    lease_until: int

    @classmethod
    def from_dict(cls, data):
        if type(data) is not dict or set(data) != {field.name for field in fields(cls)}:
            raise ValueError("ticket must be a dict as returned by claim()")
        ticket = cls(**data)
        check_identifier("ticket id", ticket.id)
        check_int("ticket qty", ticket.qty, 1, MAX_QTY)
        check_identifier("ticket owner", ticket.owner)
        check_int("ticket token", ticket.token, 1, MAX_NUMBER)
        check_int("ticket attempt", ticket.attempt, 1, MAX_ATTEMPTS)
        check_int("ticket lease_until", ticket.lease_until, 1, MAX_NUMBER)
        return ticket


class WriteTransaction:
    """Context manager: commit on success, roll back on any error."""

    def __init__(self, con):
        self.con = con

    def __enter__(self):
        self.con.execute("BEGIN IMMEDIATE")
        return self.con

    def __exit__(self, exc_type, exc, traceback):
        if exc_type is not None:
            self.con.rollback()
            return
        try:
            self.con.commit()
        except BaseException:
            # A commit that is refused (for example by a busy reader) leaves
            # the transaction open.
            self.con.rollback()
            raise


class JobQueue:
    """The queue operations on a connection that belongs to the caller."""

    def __init__(self, con):
        self.con = con

    def enqueue(self, event, now_ms, ttl_ms, max_attempts):
        if type(event) is not dict or set(event) != {"id", "qty"}:
            raise ValueError("event must be a dict with exactly id and qty")
        check_identifier("event id", event["id"])
        check_int("event qty", event["qty"], 1, MAX_QTY)
        check_int("now_ms", now_ms, 0, MAX_NOW_MS)
        check_int("ttl_ms", ttl_ms, 1, MAX_SPAN_MS)
        check_int("max_attempts", max_attempts, 1, MAX_ATTEMPTS)

        with WriteTransaction(self.con) as con:
            known = con.execute("SELECT qty FROM jobs WHERE id = ?", (event["id"],)).fetchone()
            if known is not None:
                if known[0] != event["qty"]:
                    raise Conflict(f"{event['id']} is already queued with qty {known[0]}")
                return False
            con.execute(
                """
                INSERT INTO jobs (id, qty, status, attempts, max_attempts, token,
                                  available_at, deadline)
                VALUES (?, ?, 'pending', 0, ?, 0, ?, ?)
                """,
                (event["id"], event["qty"], max_attempts, now_ms, now_ms + ttl_ms),
            )
        return True

    def claim(self, owner, now_ms, lease_ms, fault):
        check_identifier("owner", owner)
        check_int("now_ms", now_ms, 0, MAX_NOW_MS)
        check_int("lease_ms", lease_ms, 1, MAX_SPAN_MS)

        with WriteTransaction(self.con):
            self._bury_hopeless(now_ms)
            ticket = self._lease_next(owner, now_ms, lease_ms)
            if ticket is None:
                return None  # still commits the jobs buried above
            call_hook(fault, "after-claim")
        call_hook(fault, "after-commit")
        return ticket

    def _bury_hopeless(self, now_ms):
        """Move free jobs without time or attempts left to 'dead'."""
        self.con.execute(
            """
            UPDATE jobs
               SET status = 'dead', owner = NULL, lease_until = NULL,
                   reason = CASE WHEN deadline <= :now THEN 'deadline' ELSE 'exhausted' END
             WHERE (status = 'pending' OR (status = 'leased' AND lease_until <= :now))
               AND (deadline <= :now OR attempts >= max_attempts)
            """,
            {"now": now_ms},
        )

    def _lease_next(self, owner, now_ms, lease_ms):
        row = self.con.execute(
            """
            SELECT id, qty, token, attempts, deadline
              FROM jobs
             WHERE (status = 'pending' AND available_at <= :now)
                OR (status = 'leased' AND lease_until <= :now)
             ORDER BY seq
             LIMIT 1
            """,
            {"now": now_ms},
        ).fetchone()
        if row is None:
            return None
        job_id, qty, token, attempts, deadline = row
        ticket = Ticket(
            id=job_id,
            qty=qty,
            owner=owner,
            token=token + 1,
            attempt=attempts + 1,
            lease_until=min(now_ms + lease_ms, deadline),
        )
        self.con.execute(
            """
            UPDATE jobs
               SET status = 'leased', owner = :owner, token = :token, attempts = :attempt,
                   lease_until = :lease_until, reason = NULL
             WHERE id = :id
            """,
            asdict(ticket),
        )
        return ticket

    def finish(self, ticket, outcome, now_ms, delay_ms, fault):
        if type(outcome) is not str or outcome not in ("ok", "retry", "permanent"):
            raise ValueError("outcome must be 'ok', 'retry' or 'permanent'")
        check_int("now_ms", now_ms, 0, MAX_NOW_MS)
        check_int("delay_ms", delay_ms, 0, MAX_SPAN_MS)

        with WriteTransaction(self.con) as con:
            # The row is found only if this very claim is still in force.
            row = con.execute(
                """
                SELECT max_attempts, deadline
                  FROM jobs
                 WHERE id = :id AND status = 'leased' AND qty = :qty AND owner = :owner
                   AND token = :token AND attempts = :attempt AND lease_until = :lease_until
                   AND lease_until > :now AND deadline > :now
                """,
                {**asdict(ticket), "now": now_ms},
            ).fetchone()
            if row is None:
                return False
            max_attempts, deadline = row

            available_at = now_ms
            if outcome == "ok":
                status, reason = "done", None
            elif outcome == "permanent":
                status, reason = "dead", "permanent"
            elif ticket.attempt >= max_attempts:
                status, reason = "dead", "exhausted"
            elif now_ms + delay_ms >= deadline:
                status, reason = "dead", "deadline"
            else:
                status, reason = "pending", "retry"
                available_at = now_ms + delay_ms

            con.execute(
                """
                UPDATE jobs
                   SET status = ?, reason = ?, available_at = ?, owner = NULL, lease_until = NULL
                 WHERE id = ?
                """,
                (status, reason, available_at, ticket.id),
            )
            call_hook(fault, "after-finish")
        call_hook(fault, "after-commit")
        return status

    def redrive(self, job_id, now_ms, ttl_ms, note, fault):
        check_identifier("job_id", job_id)
        check_int("now_ms", now_ms, 0, MAX_NOW_MS)
        check_int("ttl_ms", ttl_ms, 1, MAX_SPAN_MS)
        check_identifier("note", note)

        with WriteTransaction(self.con) as con:
            row = con.execute(
                "SELECT token FROM jobs WHERE id = ? AND status = 'dead'", (job_id,)
            ).fetchone()
            if row is None:
                raise ValueError(f"there is no dead job {job_id}")
            con.execute(
                "INSERT INTO redrives (id, token, at_ms, note) VALUES (?, ?, ?, ?)",
                (job_id, row[0], now_ms, note),
            )
            call_hook(fault, "after-audit")
            # The token is kept, so tickets from before the redrive stay invalid.
            con.execute(
                """
                UPDATE jobs
                   SET status = 'pending', attempts = 0, available_at = ?, deadline = ?,
                       owner = NULL, lease_until = NULL, reason = NULL
                 WHERE id = ?
                """,
                (now_ms, now_ms + ttl_ms, job_id),
            )
            call_hook(fault, "after-redrive")
        call_hook(fault, "after-commit")
        return True


class Courier:
    """Sends one job and translates what happened into a queue outcome."""

    def __init__(self, send, jitter):
        check_jitter(jitter)
        self.send = send
        self.jitter = jitter

    def deliver(self, ticket):
        """Return (outcome, delay_ms); errors of unknown meaning pass through."""
        try:
            answer = self.send({"id": ticket["id"], "qty": ticket["qty"]})
        except Retryable:
            delay_ms = retry_delay(ticket["attempt"], RETRY_BASE_MS, RETRY_CAP_MS, self.jitter)
            return "retry", delay_ms
        except Permanent:
            return "permanent", 0
        if answer is not True:
            raise BadAck(f"unexpected answer for {ticket['id']}: {answer!r}")
        return "ok", 0


def retry_delay(attempt, base_ms, cap_ms, jitter):
    """Return the delay before the next attempt: capped doubling times jitter."""
    check_int("attempt", attempt, 1, MAX_ATTEMPTS)
    check_int("base_ms", base_ms, 1, MAX_SPAN_MS)
    check_int("cap_ms", cap_ms, base_ms, MAX_SPAN_MS)
    check_jitter(jitter)
    return math.floor(min(cap_ms, base_ms * 2 ** (attempt - 1)) * jitter)


def open_queue(path):
    """Open the queue file, creating the tables that do not exist yet."""
    con = sqlite3.connect(path, timeout=1, isolation_level=None)
    try:
        con.execute("PRAGMA journal_mode=DELETE")
        con.execute("PRAGMA synchronous=FULL")
        with WriteTransaction(con):
            for statement in SCHEMA:
                con.execute(statement)
    except BaseException:
        con.close()
        raise
    return con


def enqueue(con, event, now_ms, ttl_ms, max_attempts=3):
    """Add a job.  Return False if the same job is already known."""
    return JobQueue(con).enqueue(event, now_ms, ttl_ms, max_attempts)


def claim(con, owner, now_ms, lease_ms=1000, fault=None):
    """Lease the next available job and return its ticket, or None."""
    ticket = JobQueue(con).claim(owner, now_ms, lease_ms, fault)
    return None if ticket is None else asdict(ticket)


def finish(con, ticket, outcome, now_ms, delay_ms=0, fault=None):
    """Record the outcome of a claim.  Return the new status, or False if stale."""
    return JobQueue(con).finish(Ticket.from_dict(ticket), outcome, now_ms, delay_ms, fault)


def redrive(con, job_id, now_ms, ttl_ms, note, fault=None):
    """Give a dead job a new budget and leave an audit record."""
    return JobQueue(con).redrive(job_id, now_ms, ttl_ms, note, fault)


def run_once(con, owner, clock, send, jitter, lease_ms=1000):
    """Claim, send and finish one job.  Return None if there was nothing to do."""
    courier = Courier(send, jitter)
    started_ms = clock()
    ticket = claim(con, owner, started_ms, lease_ms)
    if ticket is None:
        return None

    outcome, delay_ms = courier.deliver(ticket)

    finished_ms = clock()
    check_int("clock()", finished_ms, 0, MAX_NOW_MS)
    if finished_ms < started_ms:
        raise ValueError("the clock went backwards")
    status = finish(con, ticket, outcome, finished_ms, delay_ms)
    return {"id": ticket["id"], "token": ticket["token"], "status": status or "stale"}


def run_file(path, owner, clock, send, jitter, lease_ms=1000):
    """Do run_once() on an existing queue file."""
    if not os.path.isfile(path):
        raise FileNotFoundError(f"no queue file at {path}")
    con = open_queue(path)
    try:
        return run_once(con, owner, clock, send, jitter, lease_ms)
    finally:
        con.close()
