"""``worker.py`` behind the same operations as the other queues."""

import itertools
import os
import sqlite3
import time
from typing import Any

from fencepost import LeaseQueue, worker

MODEL = LeaseQueue(lease_s=2, ticket_ends="with its lease", tries=16)
POWER_CUT = "durable"
numbers = itertools.count()


def open(path: str) -> sqlite3.Connection:
    return worker.open_queue(path)


def put(q: sqlite3.Connection, job: str) -> None:
    worker.enqueue(q, {"id": f"{job}-{os.getpid()}-{next(numbers)}", "qty": 1}, now_ms(), 60_000, 16)


def claim(q: sqlite3.Connection) -> tuple[str, dict[str, Any]] | None:
    ticket = worker.claim(q, "w", now_ms(), 2000)
    return (ticket["id"].partition("-")[0], ticket) if ticket else None


def ack(q: sqlite3.Connection, ticket: dict[str, Any]) -> bool:
    return bool(worker.finish(q, ticket, "ok", now_ms()))


def nack(q: sqlite3.Connection, ticket: dict[str, Any]) -> bool:
    return bool(worker.finish(q, ticket, "retry", now_ms()))


def now_ms() -> int:
    return int(time.time() * 1000)
