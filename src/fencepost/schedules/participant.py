"""The scheduler's view of one actor during one execution."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import assert_never

from fencepost.base.host.system import IS_LINUX
from fencepost.schedules.executions import ACTOR_NAMES, Outcome, Request, Stalled, Wait
from fencepost.schedules.footprints import Footprint, conflict
from fencepost.schedules.hosts import Host, Sleep
from fencepost.schedules.messages import Finished, InServer, LockBusy, Paused, Stop, Woken
from fencepost.schedules.polling import LoopDetector
from fencepost.schedules.real_time import real_monotonic

STALL_TIMEOUT_S = 30.0
"""After this long without progress, there is no verdict at all."""
FIRST_LOOK_S = 0.002
"""Most steps end sooner, so they do not pay for a look at the actor's thread."""
LONGEST_LOOK_INTERVAL_S = 0.05
SHORT_SLEEP_S = 0.05
"""A wait with a timeout may be just a pause, so it first gets this long to end by itself."""
LATE_REQUEST_HELP = "if an actor makes concurrent requests, as with asyncio.gather, make them one after the other"
"""A request counts for the actor that is running, even if a task of a paused actor has sent it.

The paused actor may later wait for that response, while the scheduler holds it back as a step of the other actor.
"""


@dataclass(eq=False)
class Participant:
    number: int
    host: Host
    has_started: bool = False
    outcome: Outcome | None = None
    request: Request | None = None
    """The request that it is about to make, or for which it waits."""
    wait: Wait | None = None
    awaited: Footprint = frozenset()
    """What the request for which it waits has touched."""
    can_time_out: bool = False
    timeout_s: float = 0
    sleep: Sleep | None = None
    session: int = 0
    blockers: frozenset[int] = frozenset()
    """The sessions for which its statement waited in the server at the last look. Empty once that has completed."""
    loops: LoopDetector = field(default_factory=LoopDetector)

    @property
    def is_enabled(self) -> bool:
        return self.outcome is None and self.wait is None

    @property
    def is_in_progress(self) -> bool:
        return self.has_started and self.outcome is None

    def next_stop(self, *, may_wait_for_others: bool) -> Stop | None:
        """Wait for the actor's next stop. Return None if it sleeps in a lock that no backend sees."""
        started = real_monotonic()
        for timeout_s in self._look_intervals():
            if stop := self.host.receive(timeout_s):
                return stop
            self.sleep = self.host.hidden_sleep() if may_wait_for_others else None
            has_slept_long = self.wait is Wait.HIDDEN or real_monotonic() - started > SHORT_SLEEP_S
            if self.sleep is not None and (self.sleep is not Sleep.WITH_TIMEOUT or has_slept_long):
                return None
        hint = "" if IS_LINUX else " (on macOS, some waits for a lock are not recognized)"
        advice = LATE_REQUEST_HELP if may_wait_for_others else None
        raise self.stalled(f"has neither made a request nor finished{hint}", advice)

    def update(self, stop: Stop | None) -> None:
        """Take note of where the actor has stopped."""
        if stop is not None:
            self.loops.note_work(stop.work.accesses, slept=stop.work.slept)
        match stop:
            case None:
                self.wait = Wait.HIDDEN
            case Woken():
                self.wait = Wait.HIDDEN
                self.request = None
            case Paused():
                self.request = stop.request
                self.wait = Wait.POLLING if self.loops.is_polling(stop.request) else None
            case LockBusy():
                self.wait = Wait.FOR_LOCK
                self.awaited = frozenset(stop.work.accesses)
                self.can_time_out = stop.can_time_out
                self.timeout_s = stop.timeout_s
            case InServer():
                self.wait = Wait.IN_SERVER
                self.awaited = frozenset(stop.work.accesses)
                self.session = stop.session
                self.blockers = stop.blockers
            case Finished():
                self.wait = None
                self.outcome = stop.outcome
            case _:
                assert_never(stop)

    def complete_request(self, text: str) -> Request:
        """Replace the text of the current request, now that its parameters are known."""
        completed = Request(text, self.request.stack if self.request else ())
        if completed != self.request:  # or the same round would count twice
            self.loops.note_completed(completed)
        self.request = completed
        return completed

    def notice(self, writes: Footprint) -> None:
        """Stop waiting if another actor's writes may have freed the lock, or ended the loop."""
        ends_loop = self.loops.notices(writes)
        if self.wait is Wait.POLLING and ends_loop:
            self.wait = None
        if self.wait is Wait.FOR_LOCK and conflict(self.awaited, writes):
            self.wait = None

    def stalled(self, complaint: str, advice: str | None = None) -> Stalled:
        parts = [f"actor {ACTOR_NAMES[self.number]} {complaint} for {STALL_TIMEOUT_S:g} s"]
        if self.request:
            parts.append(f"its last request was {self.request.text!r}")
        if advice:
            parts.append(advice)
        return Stalled("; ".join(parts))

    def _look_intervals(self) -> Iterator[float]:
        deadline = real_monotonic() + STALL_TIMEOUT_S
        if self.wait is Wait.HIDDEN:
            yield 0  # most steps do not wake it
        interval_s = FIRST_LOOK_S
        while real_monotonic() < deadline:
            yield interval_s
            interval_s = min(2 * interval_s, LONGEST_LOOK_INTERVAL_S)
