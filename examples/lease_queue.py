"""Runs the queue of `worker.py`: two workers deliver five orders, and an operator redrives the one that has failed.

In the root of the clone, run `python3 -m examples.lease_queue`. It needs only the standard library.
"""

import multiprocessing
import random
import sqlite3
import tempfile
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import worker

TTL_MS = 60_000  # the longest life that a job can have
POLL_S = 0.05

Send = Callable[[dict[str, Any]], bool]


def work(path: Path, name: str, send: Send) -> None:
    """Deliver jobs until none is open. A worker in production would run until it is told to stop."""
    while True:
        try:
            with closing(worker.open_queue(path)) as con:
                if result := worker.run_once(con, name, now_ms, send, jitter=random.random()):
                    print(f"{name}: {result['id']} is {result['status']}\n", end="", flush=True)  # in one write
                    continue
                if not con.execute("SELECT 1 FROM jobs WHERE status IN ('pending', 'leased')").fetchall():
                    return
        except sqlite3.OperationalError as error:
            # "database is locked" is harmless. If it stopped a finish, the lease expires, and the job is sent again.
            if error.sqlite_errorcode != sqlite3.SQLITE_BUSY:
                raise
        time.sleep(POLL_S)


def dead_jobs(con: sqlite3.Connection) -> list[tuple[str, str]]:
    """Return the id of each dead job, and why it died."""
    return con.execute("SELECT id, reason FROM jobs WHERE status = 'dead' ORDER BY seq").fetchall()


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def send_small_orders(order: dict[str, Any]) -> bool:
    """Stand in for a service that rejects large orders. A real one must apply each id once, as a job can come twice."""
    if order["qty"] > 100:
        raise worker.Permanent
    return send_any_order(order)


def send_any_order(_order: dict[str, Any]) -> bool:
    time.sleep(0.1)  # as long as a request would take
    return True


def run_two_workers(path: Path, send: Send) -> None:
    # A forked process would share this one's connection.
    with multiprocessing.get_context("spawn").Pool(2) as pool:
        pool.starmap(work, [(path, "alice", send), (path, "bob", send)])


def main() -> None:
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "queue.db")
        with closing(worker.open_queue(path)) as con:
            for number, qty in enumerate([1, 2, 500, 3, 4], start=1):
                worker.enqueue(con, {"id": f"order-{number}", "qty": qty}, now_ms(), TTL_MS)
            run_two_workers(path, send_small_orders)
            print(f"dead: {dead_jobs(con)}", flush=True)

            for job_id, _reason in dead_jobs(con):
                worker.redrive(con, job_id, now_ms(), TTL_MS, note="limit-raised")
            run_two_workers(path, send_any_order)
            print(f"dead: {dead_jobs(con)}")


if __name__ == "__main__":
    main()
