"""The time of day of a server that Fencepost started.

The server runs under libfaketime, which reads the time from a file whenever the server asks for it. The file holds
either a timestamp, at which the clock is frozen, or a signed offset from the real time, at which it runs.
"""

import mmap
import time
from pathlib import Path

from fencepost.storage.time.clock import VirtualClock

LINE_WIDTH = 30  # enough for any setting; a fixed width lets the file be changed in place
COMMENT = b"#"
REAL_TIME = "+0"
_SIGNS = ("+", "-")


class ServerClock:
    """Sets a server's clock through libfaketime's file. All forks of this process share the setting."""

    def __init__(self, file: Path, python_clock: VirtualClock) -> None:
        self.file = file
        self._python_clock = python_clock
        file.write_bytes(COMMENT.ljust(LINE_WIDTH) + b"\n" + REAL_TIME.encode().ljust(LINE_WIDTH) + b"\n")
        with file.open("r+b") as opened:
            self._content = mmap.mmap(opened.fileno(), 0)

    def frozen_ns(self) -> int | None:
        """Return the time at which the clock is frozen, or None if it runs."""
        setting = self.setting()
        if setting.startswith(_SIGNS):
            return None
        return int(setting.replace(".", "")[:-1]) * 1000  # without the trailing half microsecond

    def freeze(self) -> None:
        """Stop the clock at Python's time."""
        self.freeze_at(self.target_ns())

    def freeze_at(self, time_ns: int) -> None:
        """Stop the clock at this time, rounded to a microsecond."""
        seconds, microseconds = divmod((time_ns + 500) // 1000, 10**6)
        # libfaketime reads a float and truncates it. The trailing half microsecond keeps it from losing a whole one.
        self._write(f"{seconds}.{microseconds:06}5")

    def run(self) -> None:
        """Let the clock run from Python's time. If Python's clock runs too, a repeated call changes nothing."""
        offset_ns = self._python_clock.running_offset_ns()
        if offset_ns is None:
            self.run_since(self._python_clock.real_ns())
        else:  # reading both clocks would add the delay between the two readings
            self.shift(offset_ns / 1e9 - self._python_clock.storage_lag_s)

    def run_since(self, real_ns: int) -> None:
        """Let the clock run as if it had been started from Python's time at the real time ``real_ns``."""
        self.shift((self.target_ns() - real_ns) / 1e9)

    def shift(self, seconds: float) -> None:
        """Let the clock run this far ahead of the real time."""
        self._write(f"{seconds:+.7f}")

    def lead_ns(self) -> int:
        """Return how far the server's clock is ahead of Python's; 0 if it is frozen."""
        setting = self.setting()
        if not setting.startswith(_SIGNS):
            return 0
        server_ns = self._python_clock.real_ns() + round(float(setting) * 1e9)
        return max(0, server_ns - self.target_ns())

    def setting(self) -> str:
        """Return the line of the file that is in effect."""
        first_line, second_line = self._content[:].split(b"\n", 1)
        return (second_line if first_line.startswith(COMMENT) else first_line).strip().decode()

    def target_ns(self) -> int:
        """Return the time that the server should have."""
        return time.time_ns() - round(self._python_clock.storage_lag_s * 1e9)

    def _write(self, setting: str) -> None:
        """Change the setting atomically: the server, which reads at any moment, finds the old one or the new one.

        libfaketime uses the first line that is not a comment. So the unused line is written first, and then a single
        byte switches the first line on or off.
        """
        line = setting.encode().ljust(LINE_WIDTH)
        if self._content[:1] == COMMENT:
            self._content[1:LINE_WIDTH] = line[1:]
            self._content[:1] = line[:1]
        else:
            self._content[LINE_WIDTH + 1 : -1] = line
            self._content[:1] = COMMENT
