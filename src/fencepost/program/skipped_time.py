"""Lets time pass at once, for Python, for SQLite, and for a server whose clock can be set."""

import contextlib
import functools
import mmap
import os
import sqlite3
import struct
import time
from datetime import UTC, datetime
from typing import Any

from fencepost.base.patching.attributes import patch_permanently
from fencepost.drivers.sqlite import patch_sqlite
from fencepost.program.clocks import override_time_functions

SERVER_CLOCK_VARIABLE = "FENCEPOST_SERVER_CLOCK"
"""Names the file from which libfaketime reads the time of the server."""
SERVER_CATCH_UP_S = 0.25  # Redis reads its clock ten times a second
OFFSET = struct.Struct("d")


class SkippingClock:
    """Runs at real speed, ahead of the real time by all that was skipped in this process and in its forks."""

    def __init__(self) -> None:
        import time_machine  # noqa: PLC0415 - it is slow to import, and most programs do not need it

        class Connection(sqlite3.Connection):
            def __init__(self, *args: Any, **kwargs: Any) -> None:
                super().__init__(*args, **kwargs)
                override_time_functions(self, lambda: datetime.now(UTC))

        self.shared = mmap.mmap(-1, OFFSET.size)
        self.patches = contextlib.ExitStack()
        traveller = self.patches.enter_context(time_machine.travel(time.time()))
        real_ns = time_machine.escape_hatch.time.time_ns
        patch_permanently(traveller, "time_ns", lambda: real_ns() + round(self.offset_s * 1e9))
        self.patches.enter_context(patch_sqlite(Connection))

    @property
    def offset_s(self) -> float:
        return float(OFFSET.unpack(self.shared)[0])

    def skip(self, seconds: float) -> None:
        OFFSET.pack_into(self.shared, 0, self.offset_s + seconds)


@functools.cache
def control_time() -> SkippingClock:
    """Take over the clock. Call this before the first connection is opened, and before the first fork."""
    return SkippingClock()


def skip_time(seconds: float, *, on_server: bool = False) -> None:
    """Let time pass. If it must pass on a server whose clock cannot be set, there is no way but to wait."""
    clock_file = os.environ.get(SERVER_CLOCK_VARIABLE)
    if on_server and not clock_file:
        print(f"waiting for {seconds:g} s, since {SERVER_CLOCK_VARIABLE} is not set", flush=True)
        time.sleep(seconds)
        return
    clock = control_time()
    clock.skip(seconds)
    if on_server and clock_file:
        with open(clock_file, "r+b", buffering=0) as file:
            file.write(f"{clock.offset_s:+.3f}".ljust(30).encode() + b"\n")
        time.sleep(SERVER_CATCH_UP_S)
