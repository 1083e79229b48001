"""How long a process could work: on a busy machine, it stands in line for a processor, and that is not its fault."""

import contextlib
import os
import time
from pathlib import Path

import psutil

MOST = 0.9
"""At most this share of the time counts as waiting: so a call that hangs is told on any machine."""


class Stopwatch:
    """``seconds`` go by since the process began, but more slowly while it, or one that it started, has to wait."""

    def __init__(self, process: int) -> None:
        self.process = process
        self.seconds, self.looked = 0.0, time.monotonic()
        self.waited: dict[int, float] = {}

    def look(self) -> float:
        """The seconds until now, or a tenth of one ago: to look takes time."""
        if (passed := time.monotonic() - self.looked) > 0.1:
            before, self.looked = self.waited, self.looked + passed
            with contextlib.suppress(psutil.Error):
                process = psutil.Process(self.process)
                self.waited = {each.pid: waited_s(each.pid) for each in (process, *process.children(recursive=True))}
            waited = sum(max(0, seconds - before.get(each, 0)) for each, seconds in self.waited.items())
            self.seconds += passed - min(waited, MOST * passed)
        return self.seconds


def waited_s(process: int) -> float:
    """For how long it has been ready to go on without a processor to do so; 0 if the system does not tell."""
    with contextlib.suppress(OSError):
        return int(Path(f"/proc/{process}/schedstat").read_text().split()[1]) / 1e9
    return 0.0


def own_s() -> float:
    """A clock that stands still while this process has to wait."""
    return time.monotonic() - waited_s(os.getpid())
