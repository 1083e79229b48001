"""``shipped.py`` with 100,000 jobs that are not due yet.

This is a hard case because an index has one sort order, but "the lowest seq that is due" involves two.
"""

import sqlite3

from million_done import MODEL, POWER_CUT, ack, claim, nack, open_prefilled, put  # noqa: F401 - re-exported


def open(path: str) -> sqlite3.Connection:
    return open_prefilled(path, 100_000, "pending", 3_999_999_999_999)
