"""Keeps control of threads that share a lock in memory, such as a ``threading.Lock`` or a connection pool.

Such a lock cannot be patched, so this uses Python's trace function. That is slow, and is turned on only once an actor
has been seen waiting. Three rules then make the lock a part of the schedule:

- An actor pauses before each line at which one has waited.
- An actor that has woken another pauses at its next line, so that it cannot take the lock again first.
- The one that was woken pauses at once, so that the two never run at the same time.
"""

import contextlib
import sys
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

from fencepost.base.call_sites import CallSite, call_stack, current_frames, is_under_test
from fencepost.schedules.actor import Actor
from fencepost.schedules.executions import HiddenWait

PAUSE_TEXT = "(pauses at a lock in memory)"

# For each actor that sleeps in such a lock, a function that tells whether it has woken. The threads of all others ask.
_sleepers: dict[Actor, Callable[[], bool]] = {}


class MemoryLocks:
    """What the host of one actor knows about locks in memory."""

    def __init__(self) -> None:
        self._sites: set[CallSite | None] = set()
        self._pause_on_waking: Callable[[], None] | None = None

    def expect(self, site: CallSite | None) -> None:
        """Prepare later executions for a wait at this line. None stands for a wait outside the code under test."""
        self._sites.add(site)

    def hold_back(self, actor: Actor, has_woken: Callable[[], bool]) -> None:
        """Make a sleeping actor pause as soon as it wakes. Raise ``HiddenWait`` if its line is a new one."""
        frame = current_frames()[actor.thread or 0]
        site = next(iter(call_stack(frame)), None)
        if site not in self._sites:
            raise HiddenWait(actor.number, site)
        usual_tracer = frame.f_trace

        def pause(*_event: object) -> Any:
            self._pause_on_waking = None
            frame.f_trace_opcodes = False
            frame.f_trace = usual_tracer
            actor.pause_after_hidden_wait()
            del _sleepers[actor]
            return usual_tracer

        _sleepers[actor] = has_woken
        self._pause_on_waking = pause
        frame.f_trace_opcodes = True
        frame.f_trace = pause

    @contextlib.contextmanager
    def tracing(self, actor: Actor) -> Iterator[None]:
        """In the actor's thread, apply the rules within the context, if any wait is expected."""
        if not self._sites:
            yield
            return

        def trace_line(frame: FrameType, event: str, _argument: object) -> Any:
            if event == "line" and not actor.is_in_backend and self._must_pause(frame):
                with actor.step(PAUSE_TEXT, is_request=False):
                    pass
            return trace_line

        def trace_call(frame: FrameType, _event: str, _argument: object) -> Any:
            # A thread that runs the same function turns off the sleeper's events for opcodes. The rest of its
            # line must still make no request, and each request begins with a call.
            if self._pause_on_waking:
                self._pause_on_waking()
            return trace_line if is_under_test(frame) else None

        other_tracer = sys.gettrace()
        sys.settrace(trace_call)
        try:
            yield
        finally:
            sys.settrace(other_tracer)
            self._pause_on_waking = None
            _sleepers.pop(actor, None)

    def _must_pause(self, frame: FrameType) -> bool:
        site = CallSite(frame.f_code.co_filename, frame.f_lineno, frame.f_code.co_qualname)
        return site in self._sites or any(has_woken() for has_woken in list(_sleepers.values()))
