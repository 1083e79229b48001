"""Tells a call that hangs from a busy machine: which call is under way, and how long its process could work."""

import contextlib
import mmap
import time
from collections.abc import Iterator
from pathlib import Path
from struct import Struct
from typing import NamedTuple

MOST = 0.9  # at most this share of the time counts as waiting: so a call that hangs is told on any machine
_FORM = Struct("d256p?")
_LINE = mmap.mmap(-1, _FORM.size)
"""The current ``Activity``, shared with every fork of this process."""


class Activity(NamedTuple):
    """The call in progress. ``call`` is empty if there is none."""

    began: float
    call: str
    on_reused_handle: bool


IDLE = Activity(0.0, "", on_reused_handle=False)


class under_way:  # noqa: N801 - it is used as a function
    """Within the context, this call is under way; afterwards, the one that was so before, if there was one."""

    def __init__(self, call: str, *, on_reused_handle: bool = False) -> None:
        self.call = call
        self.on_reused_handle = on_reused_handle

    def __enter__(self) -> None:
        self.before = _LINE[:]
        _LINE[:] = _FORM.pack(time.monotonic(), self.call.encode(errors="replace"), self.on_reused_handle)

    def __exit__(self, *_: object) -> None:
        _LINE[:] = self.before


def clear() -> None:
    """Whatever was under way is so no longer: its process has ended."""
    _LINE[:] = bytes(_FORM.size)


def current() -> Activity:
    """Return the call in progress, in this process or in one of its forks."""
    began, call, on_reused_handle = _FORM.unpack(_LINE[:])
    return Activity(began, call.decode(errors="replace"), on_reused_handle)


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
            self.waited = {each: waited_s(each) for each in family(self.process)}
            waited = sum(max(0, seconds - before.get(each, 0)) for each, seconds in self.waited.items())
            self.seconds += passed - min(waited, MOST * passed)
        return self.seconds


def family(process: int) -> Iterator[int]:
    """It, and all that it has started. psutil would read all processes of the machine."""
    yield process
    with contextlib.suppress(OSError):  # it has just ended
        for thread in Path(f"/proc/{process}/task").iterdir():
            yield from (each for child in (thread / "children").read_text().split() for each in family(int(child)))


def waited_s(process: int) -> float:
    """For how long it has been ready to go on without a processor to do so; 0 if the system does not tell."""
    with contextlib.suppress(OSError):
        return int(Path(f"/proc/{process}/schedstat").read_text().split()[1]) / 1e9
    return 0.0
