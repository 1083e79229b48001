"""`worker.py`, the queue on SQLite. Its jobs expire, and its caller provides the time."""

import time

from fencepost import QueueGuarantees, worker

MODEL = QueueGuarantees(lease_s=3, attempts=3, expires_s=60, require="stale-ack")
POWER_CUT = "durable"


def now_ms():
    return time.time_ns() // 1_000_000


def open(path):
    return worker.open_queue(path)


def put(con, job):
    worker.enqueue(con, {"id": job, "qty": 1}, now_ms(), ttl_ms=60_000, max_attempts=3)


def claim(con):
    ticket = worker.claim(con, "w", now_ms(), lease_ms=3000)
    return ticket and (ticket["id"], ticket)


def ack(con, ticket):
    return worker.finish(con, ticket, "ok", now_ms())


def nack(con, ticket):
    return worker.finish(con, ticket, "retry", now_ms(), delay_ms=1000)
