"""Holds all forks of the test processes to one budget of memory.

The forks of open jobs come and go. Others are *idle*: they are kept for pairs, as readers, for the review of a note, or
for the retests of fixes. A fork grows as its test process moves on and stops sharing pages with it, so it must be
measured. Near the budget, the examiners first end their spare branches, and the backlog runs fewer jobs at a time.
Only if the idle forks alone leave no room for a job does it release some of those.

Invariants
----------
- Memory has no part in any choice. A released fork keeps its place among the pairs or the readers, so no other one is
  examined in its stead, and a small budget brings no finding that a large one lacks.
- Whatever would have needed a released fork is listed in ``Results.omissions``, and the run cannot pass.
"""

import threading
import time
from dataclasses import dataclass
from enum import Enum, auto
from typing import NamedTuple, Protocol

from fencepost.base.host.memory import memory_by_session
from fencepost.web.data.options import Options
from fencepost.web.data.recordings import RecordedUnit

TIGHT_SHARE = 0.8
"""The share of the budget from which the run slows down. The rest is for the jobs that are under way."""
GROWTH_BYTES_PER_S = 100 * 2**20
"""More than the forks grow for each examiner. There is no need to measure before that could have used up the room."""
PAUSES_PER_MEASUREMENT = 20
"""How many times longer than a measurement the pause after it is, at least. This bounds their share of the CPU."""
MIN_PAUSE_S = 0.2
"""Prevents a busy loop while there is hardly anything to measure."""
MAX_PAUSE_S = 30
"""A session that has ended must be forgotten before another program gets its id."""


class Pressure(Enum):
    """How close the forks are to the budget."""

    NONE = auto()
    TIGHT = auto()
    EXCEEDED = auto()


class Measurement(NamedTuple):
    """The result of a measurement, and the time until the next one is due."""

    pressure: Pressure
    pause_s: float
    largest_bytes: int = 0
    """The size of the largest checkpoint, with its branches."""


class ForkHolder(Protocol):
    """A part of the service that keeps idle forks."""

    @property
    def idle_forks(self) -> int: ...

    @property
    def wanted_forks(self) -> int:
        """How many idle forks it would have now, if it had released none."""

    def release_one(self) -> None:
        """End the fork that is needed least, and report later what had to be left out without it."""


@dataclass
class Demand:
    """An estimate of the budget with which no fork would have been released. It errs on the high side."""

    forks: int = 0
    """The most idle forks at any time, including the released ones."""
    bytes_per_fork: int = 0
    """The size of the largest idle fork. A released one might have grown as large."""

    def budget_above(self, insufficient_bytes: float) -> float:
        return max(self.forks * self.bytes_per_fork, insufficient_bytes) / TIGHT_SHARE


class Meter:
    """Measures the forks. Each checkpoint has a session, which includes its branches and their replays."""

    def __init__(self, options: Options) -> None:
        self._options = options
        self._sessions: set[int] = set()
        self._lock = threading.Lock()

    def add(self, *recordings: RecordedUnit) -> None:
        with self._lock:
            self._sessions.update(recording.session for recording in recordings)

    def read(self) -> Measurement:
        started = time.thread_time()
        sizes = self._sizes()
        used = sum(sizes)
        cost_s = time.thread_time() - started

        budget = self._options.max_memory_bytes
        room = TIGHT_SHARE * budget - used
        safe_s = min(room / (GROWTH_BYTES_PER_S * self._options.processes), MAX_PAUSE_S)
        pause_s = max(safe_s, cost_s * PAUSES_PER_MEASUREMENT, MIN_PAUSE_S)
        pressure = Pressure.TIGHT if room < 0 else Pressure.NONE
        return Measurement(Pressure.EXCEEDED if used > budget else pressure, pause_s, max(sizes, default=0))

    def _sizes(self) -> list[int]:
        with self._lock:
            sessions = set(self._sessions)
        sizes = memory_by_session(sessions)
        with self._lock:
            self._sessions -= sessions - sizes.keys()  # another program may get the same id
        return list(sizes.values())
