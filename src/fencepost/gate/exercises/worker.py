"""The adapter for the lease queue exercise: the check file for any solution that is written like ``worker.py``.

It has a function for each operation of the model in ``worker_model``. Reproducers show the source of these functions.
"""

import sqlite3
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from fencepost.gate.exercises.model.worker import Audit, Job, State
from fencepost.gate.exercises.tables import Tables
from fencepost.gate.exercises.worker_model import QUEUE
from fencepost.model.worker import Lease  # reproducers print this import, so it must be the stable path
from fencepost.storage.interception.failpoints import reach

MODEL = QUEUE
MODEL_ON_A_SERVER = replace(QUEUE, skips_locked=True)  # there, a claim may skip rows that are locked
TABLES = Tables(State, {"jobs": Job, "redrives": Audit}, renumbered=("jobs", "redrives"))

worker: Any = None
"""The module of the solution. It is None until ``Exercise.import_code`` sets it."""


def open(path: str) -> sqlite3.Connection:
    return worker.open_queue(path)


def enqueue(con: sqlite3.Connection, job_id: str, qty: int, now_ms: int, ttl_ms: int, max_attempts: int) -> bool:
    return worker.enqueue(con, {"id": job_id, "qty": qty}, now_ms, ttl_ms, max_attempts)


def claim(con: sqlite3.Connection, owner: str, now_ms: int, lease_ms: int) -> Lease | None:
    ticket = worker.claim(con, owner, now_ms, lease_ms, fault=reach)
    return ticket and Lease(**ticket)


def finish(con: sqlite3.Connection, ticket: Lease, outcome: str, now_ms: int, delay_ms: int) -> str | bool:
    return worker.finish(con, ticket._asdict(), outcome, now_ms, delay_ms, fault=reach)


def redrive(con: sqlite3.Connection, job_id: str, now_ms: int, ttl_ms: int, note: str) -> bool:
    return worker.redrive(con, job_id, now_ms, ttl_ms, note, fault=reach)


def run_once(
    con: sqlite3.Connection, owner: str, first: int, response: object, second: int, jitter: float, lease_ms: int
) -> dict[str, Any] | None:
    return worker.run_once(con, owner, iter([first, second]).__next__, sending(response), jitter, lease_ms)


def sending(response: object) -> Callable[[object], object]:
    """Return a ``send`` callback that returns ``response`` or, given a string, raises the exception of that name."""

    def send(_event: object) -> object:
        if isinstance(response, str):
            raise getattr(worker, response, KeyError)
        return response

    return send
