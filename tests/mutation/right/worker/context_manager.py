"""Lease-based job queue on SQLite for competing delivery workers.

Life of a job::

    pending --claim--> leased --finish--> done | dead | pending (retry)
       ^                  |
       |                  +-- lease ran out: may be claimed again
       +----redrive---- dead

The ticket returned by claim() identifies one particular lease.  finish() only
accepts the ticket of the current one, which keeps late workers from touching
a job that has moved on.  Delivery is at-least-once; the receiver deduplicates.
"""

from __future__ import annotations

import re
import sqlite3
from contextlib import closing, contextmanager
from dataclasses import dataclass
from math import floor
from pathlib import Path
from typing import Any, Callable, Iterator, NamedTuple, Optional

Hook = Optional[Callable[[str], Any]]


class Conflict(Exception):
    """Same job id, different quantity."""


class Retryable(Exception):
    """The delivery failed but is worth another try."""


class Permanent(Exception):
    """The delivery failed for good."""


class BadAck(Exception):
    """The delivery was answered with anything but True."""


# ---------------------------------------------------------------------------
# Validation
# ---------------------------------------------------------------------------


class Whole(NamedTuple):
    """An int (not a bool) within inclusive bounds."""

    low: int
    high: int

    def accepts(self, value: Any) -> bool:
        return type(value) is int and self.low <= value <= self.high


class Ratio(NamedTuple):
    """An int or float from 0 to 1; NaN compares false and is refused."""

    def accepts(self, value: Any) -> bool:
        return type(value) in (int, float) and 0 <= value <= 1


class Pattern(NamedTuple):
    """A str that matches a regular expression as a whole."""

    regex: str

    def accepts(self, value: Any) -> bool:
        return type(value) is str and re.fullmatch(self.regex, value) is not None


class Record(NamedTuple):
    """A dict with exactly these keys, each value obeying the rule of its key."""

    keys: tuple[str, ...]

    def accepts(self, value: Any) -> bool:
        return (
            type(value) is dict
            and value.keys() == set(self.keys)
            and all(RULES[key].accepts(value[key]) for key in self.keys)
        )


IDENTIFIER = Pattern(r"[A-Za-z0-9_-]{1,64}")
DURATION = Whole(1, 60_000)

RULES = {
    "id": IDENTIFIER,
    "job_id": IDENTIFIER,
    "owner": IDENTIFIER,
    "note": IDENTIFIER,
    "qty": Whole(1, 1000),
    "now_ms": Whole(0, 10**15 - 60_000),
    "ttl_ms": DURATION,
    "lease_ms": DURATION,
    "base_ms": DURATION,
    "cap_ms": DURATION,
    "delay_ms": Whole(0, 60_000),
    "max_attempts": Whole(1, 16),
    "attempt": Whole(1, 16),
    "token": Whole(1, 10**15),
    "lease_until": Whole(1, 10**15),
    "jitter": Ratio(),
    "outcome": Pattern("ok|retry|permanent"),
    "event": Record(("id", "qty")),
    "ticket": Record(("id", "qty", "owner", "token", "attempt", "lease_until")),
}


def validate(**arguments: Any) -> None:
    """Check each argument against the rule of the same name."""
    for name, value in arguments.items():
        if not RULES[name].accepts(value):
            raise ValueError(f"invalid {name}: {value!r}")


# ---------------------------------------------------------------------------
# Rows
# ---------------------------------------------------------------------------


class Ticket(NamedTuple):
    """Proof of one lease; handed to callers as a plain dict."""

    id: str
    qty: int
    owner: str
    token: int
    attempt: int
    lease_until: int


class Verdict(NamedTuple):
    """What becomes of a job whose delivery has ended."""

    status: str
    reason: Optional[str]
    available_at: int


@dataclass(frozen=True)
class Job:
    """One row of the jobs table, columns in table order."""

    seq: int
    id: str
    qty: int
    status: str
    attempts: int
    max_attempts: int
    token: int
    available_at: int
    deadline: int
    owner: Optional[str]
    lease_until: Optional[int]
    reason: Optional[str]

    def is_ready(self, now_ms: int) -> bool:
        """Can a worker take this job now?"""
        if self.status == "leased":
            return self.lease_until <= now_ms
        return self.status == "pending" and self.available_at <= now_ms

    def cause_of_death(self, now_ms: int) -> Optional[str]:
        """Why this job should no longer be tried, or None."""
        if self.deadline <= now_ms:
            return "deadline"
        if self.attempts >= self.max_attempts:
            return "exhausted"
        return None

    def next_ticket(self, owner: str, now_ms: int, lease_ms: int) -> Ticket:
        return Ticket(
            id=self.id,
            qty=self.qty,
            owner=owner,
            token=self.token + 1,
            attempt=self.attempts + 1,
            lease_until=min(now_ms + lease_ms, self.deadline),
        )

    def is_held_with(self, ticket: Ticket, now_ms: int) -> bool:
        """Is this the job's current lease, and has it time left?"""
        current = Ticket(
            self.id, self.qty, self.owner, self.token, self.attempts, self.lease_until
        )
        return (
            self.status == "leased"
            and current == ticket
            and now_ms < min(self.lease_until, self.deadline)
        )

    def judge(self, outcome: str, now_ms: int, delay_ms: int) -> Verdict:
        if outcome == "ok":
            return Verdict("done", None, now_ms)
        if outcome == "permanent":
            return Verdict("dead", "permanent", now_ms)
        if self.attempts >= self.max_attempts:
            return Verdict("dead", "exhausted", now_ms)
        if now_ms + delay_ms >= self.deadline:
            return Verdict("dead", "deadline", now_ms)
        return Verdict("pending", "retry", now_ms + delay_ms)


COLUMNS = ", ".join(Job.__dataclass_fields__)


def load_jobs(con: sqlite3.Connection, where: str, *values: Any) -> list[Job]:
    rows = con.execute(f"SELECT {COLUMNS} FROM jobs WHERE {where} ORDER BY seq", values)
    return [Job(*row) for row in rows]


def find_job(con: sqlite3.Connection, job_id: str) -> Optional[Job]:
    return next(iter(load_jobs(con, "id = ?", job_id)), None)


# ---------------------------------------------------------------------------
# Transactions
# ---------------------------------------------------------------------------


@contextmanager
def write_transaction(con: sqlite3.Connection) -> Iterator[None]:
    """Hold the write lock for the block; commit at its end, undo on any error."""
    con.execute("BEGIN IMMEDIATE")
    try:
        yield
        con.execute("COMMIT")
    except BaseException:
        # A COMMIT that found the file busy leaves the transaction open, too.
        if con.in_transaction:
            con.execute("ROLLBACK")
        raise


def notify(fault: Hook, point: str) -> None:
    if fault is not None:
        fault(point)


# ---------------------------------------------------------------------------
# Queue
# ---------------------------------------------------------------------------

SCHEMA = (
    """CREATE TABLE IF NOT EXISTS jobs (seq INTEGER PRIMARY KEY AUTOINCREMENT,
  id TEXT NOT NULL UNIQUE, qty INTEGER NOT NULL,
  status TEXT NOT NULL CHECK(status IN ('pending','leased','done','dead')),
  attempts INTEGER NOT NULL, max_attempts INTEGER NOT NULL, token INTEGER NOT NULL,
  available_at INTEGER NOT NULL, deadline INTEGER NOT NULL,
  owner TEXT, lease_until INTEGER, reason TEXT)""",
    """CREATE TABLE IF NOT EXISTS redrives (seq INTEGER PRIMARY KEY AUTOINCREMENT,
  id TEXT NOT NULL, token INTEGER NOT NULL, at_ms INTEGER NOT NULL, note TEXT NOT NULL)""",
)


def open_queue(path) -> sqlite3.Connection:
    """Connect to the queue at path; create its tables if they do not exist."""
    con = sqlite3.connect(path, timeout=1, isolation_level=None)
    try:
        con.execute("PRAGMA journal_mode=DELETE")
        con.execute("PRAGMA synchronous=FULL")
        with write_transaction(con):
            for statement in SCHEMA:
                con.execute(statement)
    except BaseException:
        con.close()
        raise
    return con


def enqueue(con, event, now_ms, ttl_ms, max_attempts=3) -> bool:
    """Accept a job; True if it is new, False if it was accepted before."""
    validate(event=event, now_ms=now_ms, ttl_ms=ttl_ms, max_attempts=max_attempts)
    with write_transaction(con):
        known = find_job(con, event["id"])
        if known is None:
            con.execute(
                """INSERT INTO jobs (id, qty, status, attempts, max_attempts, token,
                                     available_at, deadline, owner, lease_until, reason)
                   VALUES (?, ?, 'pending', 0, ?, 0, ?, ?, NULL, NULL, NULL)""",
                (event["id"], event["qty"], max_attempts, now_ms, now_ms + ttl_ms),
            )
        elif known.qty != event["qty"]:
            raise Conflict(f"job {known.id} has quantity {known.qty}, not {event['qty']}")
    return known is None


def claim(con, owner, now_ms, lease_ms=1000, fault: Hook = None) -> Optional[dict]:
    """Lease the first ready job to owner and return the ticket, or None.

    Jobs that are past their deadline or out of attempts are declared dead on
    the way, whether or not there is a job to hand out.
    """
    validate(owner=owner, now_ms=now_ms, lease_ms=lease_ms)
    ticket = None
    with write_transaction(con):
        unheld = load_jobs(
            con, "status = 'pending' OR (status = 'leased' AND lease_until <= ?)", now_ms
        )
        for job in unheld:
            reason = job.cause_of_death(now_ms)
            if reason is not None:
                con.execute(
                    """UPDATE jobs SET status = 'dead', reason = ?, owner = NULL,
                                       lease_until = NULL
                       WHERE seq = ?""",
                    (reason, job.seq),
                )
            elif ticket is None and job.is_ready(now_ms):
                ticket = job.next_ticket(owner, now_ms, lease_ms)
        if ticket is not None:
            con.execute(
                """UPDATE jobs SET status = 'leased', owner = ?, token = ?, attempts = ?,
                                   lease_until = ?, reason = NULL
                   WHERE id = ?""",
                (ticket.owner, ticket.token, ticket.attempt, ticket.lease_until, ticket.id),
            )
            notify(fault, "after-claim")
    if ticket is None:
        return None
    notify(fault, "after-commit")
    return ticket._asdict()


def finish(con, ticket, outcome, now_ms, delay_ms=0, fault: Hook = None):
    """Close the lease and return the job's new status; False if it was lost."""
    validate(ticket=ticket, outcome=outcome, now_ms=now_ms, delay_ms=delay_ms)
    held = Ticket(**ticket)
    with write_transaction(con):
        job = find_job(con, held.id)
        if job is None or not job.is_held_with(held, now_ms):
            return False
        verdict = job.judge(outcome, now_ms, delay_ms)
        con.execute(
            """UPDATE jobs SET status = ?, reason = ?, available_at = ?,
                               owner = NULL, lease_until = NULL
               WHERE seq = ?""",
            (*verdict, job.seq),
        )
        notify(fault, "after-finish")
    notify(fault, "after-commit")
    return verdict.status


def redrive(con, job_id, now_ms, ttl_ms, note, fault: Hook = None) -> bool:
    """Revive a dead job with a fresh budget and leave an audit row."""
    validate(job_id=job_id, now_ms=now_ms, ttl_ms=ttl_ms, note=note)
    with write_transaction(con):
        job = find_job(con, job_id)
        if job is None or job.status != "dead":
            raise ValueError(f"there is no dead job {job_id}")
        con.execute(
            "INSERT INTO redrives (id, token, at_ms, note) VALUES (?, ?, ?, ?)",
            (job.id, job.token, now_ms, note),
        )
        notify(fault, "after-audit")
        # The token is kept: old tickets must not become valid again.
        con.execute(
            """UPDATE jobs SET status = 'pending', attempts = 0, available_at = ?,
                               deadline = ?, owner = NULL, lease_until = NULL, reason = NULL
               WHERE seq = ?""",
            (now_ms, now_ms + ttl_ms, job.seq),
        )
        notify(fault, "after-redrive")
    notify(fault, "after-commit")
    return True


# ---------------------------------------------------------------------------
# Worker
# ---------------------------------------------------------------------------


def retry_delay(attempt, base_ms, cap_ms, jitter) -> int:
    """Exponential backoff: cap first, then scale by jitter, then round down."""
    validate(attempt=attempt, base_ms=base_ms, cap_ms=cap_ms, jitter=jitter)
    if cap_ms < base_ms:
        raise ValueError("cap_ms must not be less than base_ms")
    return floor(min(cap_ms, base_ms * 2 ** (attempt - 1)) * jitter)


def run_once(con, owner, clock, send, jitter, lease_ms=1000) -> Optional[dict]:
    """Handle one job from claim to finish.  No lock is held while sending.

    Errors other than Retryable and Permanent say nothing about what the
    receiver did, so they are passed on and the lease is left to run out.
    """
    validate(jitter=jitter)
    claimed_at = clock()
    ticket = claim(con, owner, claimed_at, lease_ms)
    if ticket is None:
        return None

    outcome, delay_ms = "ok", 0
    try:
        ack = send({"id": ticket["id"], "qty": ticket["qty"]})
        if ack is not True:
            raise BadAck(f"expected True, got {ack!r}")
    except Retryable:
        outcome, delay_ms = "retry", retry_delay(ticket["attempt"], 100, 1000, jitter)
    except Permanent:
        outcome = "permanent"

    finished_at = clock()
    validate(now_ms=finished_at)
    if finished_at < claimed_at:
        raise ValueError(f"clock went back from {claimed_at} to {finished_at}")
    status = finish(con, ticket, outcome, finished_at, delay_ms)
    return {"id": ticket["id"], "token": ticket["token"], "status": status or "stale"}


def run_file(path, owner, clock, send, jitter, lease_ms=1000) -> Optional[dict]:
    """run_once() on a queue file, which must already exist."""
    if not Path(path).is_file():
        raise FileNotFoundError(f"queue file not found: {path}")
    with closing(open_queue(path)) as con:
        return run_once(con, owner, clock, send, jitter, lease_ms)
