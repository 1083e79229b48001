"""persist-queue 1.1: SQLiteAckQueue. An unacknowledged item is redelivered when the queue is reopened."""

from typing import Any

from persistqueue import Empty, SQLiteAckQueue

from fencepost import LeaseQueue

MODEL = LeaseQueue(lease_s=None, ticket_ends="never", silent=True)


def open(path: str) -> SQLiteAckQueue:
    return SQLiteAckQueue(path, auto_resume=False)


def put(q: SQLiteAckQueue, job: str) -> None:
    q.put(job)


def claim(q: SQLiteAckQueue) -> tuple[str, Any] | None:
    try:
        item = q.get(block=False, raw=True)
    except Empty:
        return None
    return item["data"], item


def ack(q: SQLiteAckQueue, item: Any) -> None:
    q.ack(id=item["pqid"])


def nack(q: SQLiteAckQueue, item: Any) -> None:
    q.nack(id=item["pqid"])
