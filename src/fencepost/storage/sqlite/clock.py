"""Makes "now" in SQLite's SQL follow Python's clock, which SQLite would otherwise bypass."""

import sqlite3
from datetime import UTC, datetime, timedelta

from fencepost.program.clocks import override_time_functions
from fencepost.storage.time.clock import VirtualClock


def follow_clock(connection: sqlite3.Connection, clock: VirtualClock) -> None:
    """Make the date and time functions of a connection return the storage's time."""
    override_time_functions(connection, lambda: datetime.now(UTC) - timedelta(seconds=clock.storage_lag_s))
