"""Makes "now" in SQLite's SQL follow Python's clock, which SQLite would otherwise bypass."""

import re
import sqlite3
from datetime import UTC, datetime, timedelta

from fencepost.base.notices import Topic, post
from fencepost.program.clocks import override_time_functions
from fencepost.storage.time.clock import VirtualClock

_DISTRUSTS_SCHEMA = re.compile(r"\s*PRAGMA\s+trusted_schema\s*[=(]\W*(0|off|no|false)", re.IGNORECASE)


def follow_clock(connection: sqlite3.Connection, clock: VirtualClock) -> None:
    """Make the date and time functions of a connection return the storage's time."""
    override_time_functions(connection, lambda: datetime.now(UTC) - timedelta(seconds=clock.storage_lag_s))


def warn_of_untrusted_schema(statement: str) -> None:
    """Explain an error that this statement may cause. Python cannot declare the replaced functions as innocuous."""
    if _DISTRUSTS_SCHEMA.match(statement):
        post(
            Topic.ADVICE,
            'after PRAGMA trusted_schema=OFF, a time function in the schema fails with "unsafe use", because'
            " Fencepost replaces these functions; if that happens, omit the pragma during checks",
        )
