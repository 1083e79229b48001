"""The time of day in SQLite's SQL is that of Python: where one of them is set, the other one must not go on."""

import sqlite3
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any

NAMES = {"current_timestamp": "datetime", "current_date": "date", "current_time": "time"}
FUNCTIONS = (*NAMES, "date", "time", "datetime", "julianday", "unixepoch", "strftime", "timediff")
_sqlite = sqlite3.connect(":memory:", check_same_thread=False)
"""Works out what a function says, once it is told the time."""


class Leading:
    """``clock`` is what sets Python's time now: that of a server goes with it. SQL's time is so much ``behind_s``."""

    clock: Any = None
    behind_s: float = 0


def follow_python(con: sqlite3.Connection) -> None:
    """From now on, "now" means in the SQL of this connection what Python says."""
    for name in FUNCTIONS:
        con.create_function(name, -1, partial(_told, name), deterministic=True)


def _told(name: str, *arguments: object) -> Any:
    """What SQL's function of this name says of these arguments."""
    form, times = (arguments[:1], arguments[1:]) if name == "strftime" else ((), arguments)
    now = (datetime.now(UTC) - timedelta(seconds=Leading.behind_s)).strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]
    values = [*form, *(now if str(each).lower() == "now" else each for each in times or ["now"])]
    return _sqlite.execute(f"SELECT {NAMES.get(name, name)}({', '.join('?' * len(values))})", values).fetchone()[0]
