"""A worker loop for the queue in `worker.py`, ready to copy. On a stop signal, it finishes its current job first."""

import os
import random
import signal
import threading
import time
from collections.abc import Callable
from typing import Any

from fencepost import did
from fencepost import worker as queue

LEASE_S = 20
PROMISE = {"slow": "at least once"}  # the lease is never renewed, so a job that takes longer can run twice


def work(path: str, send: Callable[[Any], object], queue: Any = queue) -> None:
    stop = threading.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stop.set())
    con = queue.open_queue(path)
    while not stop.is_set():
        if not queue.run_once(con, str(os.getpid()), now_ms, send, random.random(), LEASE_S * 1000):
            stop.wait(0.1)  # no job is available
    con.close()


def now_ms() -> int:
    return int(time.time() * 1000)


# The rest is for Fencepost: how to enqueue a job, what the job does, and how to start the worker.
def put(job: str) -> None:
    queue.enqueue(queue.open_queue("queue.db"), {"id": job, "qty": 1}, now_ms(), ttl_ms=60_000)


def send_email(job: dict[str, Any]) -> bool:
    did(job["id"])
    return True


def worker() -> None:
    work("queue.db", send_email)
