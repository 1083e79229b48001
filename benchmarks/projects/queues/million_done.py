"""``shipped.py`` with a million completed jobs ahead of the ready ones, to measure the slowdown as jobs pile up."""

import sqlite3

from shipped import MODEL, POWER_CUT, ack, claim, nack, put, worker  # noqa: F401 - re-exported

FILL = """WITH RECURSIVE number(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM number WHERE n < ?)
INSERT INTO jobs (id, qty, status, attempts, max_attempts, token, available_at, deadline)
SELECT n, 1, ?, 0, 3, 0, ?, 4000000000000 FROM number"""


def open(path: str) -> sqlite3.Connection:
    # Slightly more than a million, so that the first ready job is the last of the 512 that the index groups together.
    return open_prefilled(path, 1_000_446, "done", 0)


def open_prefilled(path: str, *parameters: object) -> sqlite3.Connection:
    """Open a queue and insert jobs. The parameters are their number, their status, and the time when they are due."""
    con = worker.open_queue(path)
    con.execute(FILL, parameters)
    return con
