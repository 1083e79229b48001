"""Notices when the code under test reads Python's clock."""

import threading
from types import FrameType

from fencepost.base.call_sites import is_under_test
from fencepost.gate.engine.calling import TIME_BETWEEN_CALLS_S
from fencepost.storage.sqlite import clock as sqlite_clock
from fencepost.storage.time.clock import VirtualClock

_IRRELEVANT_READERS = ("fencepost", "logging")


def is_reading(frame: FrameType) -> bool:
    """Return whether this frame asks for the time on behalf of the code under test."""
    module = str(frame.f_globals.get("__name__"))
    return (
        is_under_test(frame) or module == sqlite_clock.__name__ or module.partition(".")[0] not in _IRRELEVANT_READERS
    )


class ThreadHandover:
    """Like ``engine.handover``, for threads that wake each other unseen. Pass ``note_reading`` to ``on_reading``."""

    def __init__(self, clock: VirtualClock) -> None:
        self._clock = clock
        self._threads: set[int] = set()
        self._last_reader: int | None = None

    def add_this_thread(self) -> None:
        """Only these threads count. One of a library may read the clock at any time, and so differently in each run."""
        self._threads.add(threading.get_ident())

    def note_reading(self, frame: FrameType) -> None:
        """Advance the clock if another thread has read it last."""
        reader = threading.get_ident()
        if reader not in self._threads or not is_reading(frame):
            return
        is_switch = self._last_reader not in (None, reader)
        self._last_reader = reader
        if is_switch:
            self._clock.advance(TIME_BETWEEN_CALLS_S)
