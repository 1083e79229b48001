"""The adapter for the lease queue exercise: the check file for any solution that is written like ``worker.py``.

``adapters`` adds a function for each transaction of the model. Reproducers show the source of all functions.
"""

import sqlite3
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from fencepost.gate.exercises.model.tables import row_types
from fencepost.gate.exercises.model.worker import State
from fencepost.gate.exercises.tables import Tables
from fencepost.gate.exercises.worker_model import QUEUE
from fencepost.model.worker import Lease  # noqa: F401 - for the added functions; reproducers print this stable path
from fencepost.storage.interception.failpoints import reach  # noqa: F401 - for the added functions

MODEL = QUEUE
MODEL_ON_A_SERVER = replace(QUEUE, skips_locked=True)  # there, a claim may skip rows that are locked
TABLES = Tables(
    State, row_types(State), renumbered=[name for name, row in row_types(State).items() if "seq" in row._fields]
)

worker: Any = None
"""The module of the solution. It is None until ``Exercise.import_code`` sets it."""


def open(path: str) -> sqlite3.Connection:
    return worker.open_queue(path)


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
