"""Makes "now" in SQLite's SQL follow Python's clock, which SQLite would otherwise bypass."""

import _sqlite3
import functools
import sqlite3
from datetime import UTC, datetime, timedelta
from typing import Any

from fencepost.drivers.clock import VirtualClock

# SQLite evaluates each of these keywords by calling a function of the same name. That function takes no time argument,
# so its replacement calls the equivalent function that does.
_FUNCTION_BY_KEYWORD = {
    "current_timestamp": "datetime",
    "current_date": "date",
    "current_time": "time",
}
_TIME_FUNCTIONS = (*_FUNCTION_BY_KEYWORD, "date", "time", "datetime", "julianday", "unixepoch", "strftime", "timediff")
_ANY_NUMBER_OF_ARGUMENTS = -1


def override_time_functions(connection: sqlite3.Connection, clock: VirtualClock) -> None:
    """Replace the date and time functions of a connection with ones that take the current time from Python."""
    for name in _TIME_FUNCTIONS:
        function = functools.partial(_evaluate, clock, name)
        # SQLite allows only deterministic functions in indexes and generated columns, where the originals work.
        connection.create_function(name, _ANY_NUMBER_OF_ARGUMENTS, function, deterministic=True)


def _evaluate(clock: VirtualClock, name: str, *arguments: object) -> Any:
    """Return the result of SQLite's own function, with an explicit time in place of "now"."""
    format_count = 1 if name == "strftime" else 0
    time_arguments = arguments[format_count:] or ("now",)  # without a time value, the functions mean "now"
    now = _storage_time(clock)
    values = list(arguments[:format_count])
    values.extend(now if str(argument).lower() == "now" else argument for argument in time_arguments)

    function = _FUNCTION_BY_KEYWORD.get(name, name)
    placeholders = ", ".join("?" * len(values))
    return _plain_connection().execute(f"SELECT {function}({placeholders})", values).fetchone()[0]


def _storage_time(clock: VirtualClock) -> str:
    """Return the storage's current time in SQLite's format, which ends with milliseconds."""
    now = datetime.now(UTC) - timedelta(seconds=clock.storage_lag_s)
    return now.replace(tzinfo=None).isoformat(sep=" ", timespec="milliseconds")


@functools.cache
def _plain_connection() -> sqlite3.Connection:
    """Return a connection that stores nothing, and still has the built-in functions."""
    return _sqlite3.connect(":memory:", check_same_thread=False)
