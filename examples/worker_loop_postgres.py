"""The loop of `worker_loop.py`, with the queue in `worker_postgres.py`."""

import os

from worker_loop import LEASE_S, PROMISE, now_ms, send_email, work  # noqa: F401 - Fencepost reads the options

from fencepost import worker_postgres as queue

STORAGE = "postgresql"


def put(job: str) -> None:
    queue.enqueue(queue.open_queue(os.environ["DATABASE_URL"]), {"id": job, "qty": 1}, now_ms(), ttl_ms=60_000)


def worker() -> None:
    work(os.environ["DATABASE_URL"], send_email, queue)
