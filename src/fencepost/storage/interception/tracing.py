"""Records the trace of each running call. The engine starts recordings, and interceptors and techniques add to them.

Like ``base.call_sites``, this module avoids Python functions of the standard library while a call runs.
"""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import Context, ContextVar, Token
from threading import get_ident
from time import monotonic_ns
from types import FrameType
from typing import Self

from fencepost.base.call_sites import (
    CallStack,
    awaiting_stack,
    call_stack,
    current_frames,
    frames_from,
    raising_stack,
)
from fencepost.findings.kinds import Trigger
from fencepost.findings.traces import Access, CallTrace, EffectCall, Event, InjectedFault, Milestone
from fencepost.program.threads import PREEMPTED_THREADS

NO_THREAD = -1
"""The value of ``Recording.paused_in`` for a call that is held up without occupying a thread."""

# This state is global for the same reason as the listeners of failpoints: the standard library passes no context along.
_current: ContextVar[Recording | None] = ContextVar("recording", default=None)
_active: list[Recording] = []


class Recording:
    """A context manager within which accesses are added to a trace.

    That includes the accesses of the tasks and threads that work for the call, as far as they can be attributed to it.
    """

    __slots__ = ("_token", "coroutine", "is_active", "paused_in", "thread", "trace")

    _token: Token[Recording | None]

    def __init__(self, trace: CallTrace) -> None:
        self.trace = trace
        self.is_active = False
        self.coroutine: object = None
        """The coroutine of the call, if it has one."""
        self.paused_in: int | None = None
        """The thread in which Fencepost is holding up the call. Its accesses in the meantime are not the call's."""
        self.thread = get_ident()
        """The thread that makes the call."""

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        _current.reset(self._token)
        self.end(error)
        self.close()

    def start(self) -> None:
        """Begin to record in the current thread or task."""
        self.trace.started_ns = monotonic_ns()
        self.is_active = True
        self._token = _current.set(self)
        _active.append(self)

    def end(self, error: BaseException | None = None) -> None:
        """Note that the call has returned, or raised this error. Its cleanup is recorded until ``close``."""
        if error is not None:
            self.add(Milestone.RAISED, raising_stack(error))
        self.trace.ended_ns = monotonic_ns()

    def close(self) -> None:
        if self.is_active:
            self.is_active = False
            _active.remove(self)

    def add(self, what: Access | EffectCall | InjectedFault | Milestone, stack: CallStack) -> None:
        self.trace.add(Event(what, stack, monotonic_ns()))

    def stack(self) -> CallStack:
        """Return the stack of the current code. In a thread that works for the call, continue with that of the call."""
        own = call_stack()
        if get_ident() == self.thread:
            return own or self.position()
        return own + self.position()

    def position(self) -> CallStack:
        """Return where the call is, while some other code runs: a driver's thread, or a signal handler."""
        frame = current_frames().get(self.thread)
        running = call_stack(frame) if frame else ()
        # Ask only now: a coroutine that suspends while its frames are being read takes them off the thread's stack.
        if getattr(self.coroutine, "cr_await", None) is not None:
            return awaiting_stack(self.coroutine)
        return self._position_in_worker() + running

    def _position_in_worker(self) -> CallStack:
        """Return where a worker thread of AnyIO is, if it works for this call. FastAPI runs endpoints there."""
        if "anyio" not in sys.modules:
            return ()
        frames = current_frames()
        del frames[get_ident()]  # ``stack`` has its lines already, and this frame would form a reference cycle
        for innermost in frames.values():
            context = _context_of_worker(innermost)
            if context is not None and context.get(_current) is self:
                return call_stack(innermost)
        return ()


def _context_of_worker(innermost: FrameType) -> Context | None:
    """Return the context in which a thread runs a function for AnyIO, given its innermost frame."""
    for frame in frames_from(innermost):
        is_of_worker = frame.f_code.co_qualname.startswith("WorkerThread.")  # the method depends on the release
        if is_of_worker and isinstance(context := frame.f_locals.get("context"), Context):
            return context
    return None


class paused:  # noqa: N801 - named like a function, as `contextlib.suppress` is
    """A context within which this thread runs Fencepost's own code, in the middle of a call."""

    __slots__ = ("_recording",)

    def __enter__(self) -> None:
        self._recording = current_recording()
        if self._recording is not None:
            self._recording.paused_in = get_ident()

    def __exit__(self, *_: object) -> None:
        if self._recording is not None:
            self._recording.paused_in = None


def current_recording() -> Recording | None:
    """Return the recording of the call for which the current code runs, or None if that is not certain."""
    recording = _current.get()
    if recording is not None and recording.is_active:
        return recording if recording.paused_in is None else None

    # This is no call, or a thread that a driver shares between calls. It works for the only call that can be waiting.
    thread = get_ident()
    if any(recording.paused_in == thread for recording in _active):
        return None
    return waiting_recording()


def responsible_recording() -> Recording | None:
    """Return the recording of the call that answers for what the current code does, or None if no call is sure to.

    None does for ``open``, or for work that continues after a call has ended. But a call that had a fault answers for
    its cleanup, however late that is.
    """
    own = _current.get()
    recording = own if own is not None and own.trace.faults else current_recording()
    if recording is None or (own is not None and own is not recording):
        return None
    trace = recording.trace
    milestones = [event.what for event in trace.events]
    is_opening = Milestone.OPENING in milestones and Milestone.OPENED not in milestones
    has_ended = trace.ended_ns is not None and not trace.faults
    return None if is_opening or has_ended else recording


def waiting_recording() -> Recording | None:
    """Return the recording of the only call that can be waiting for another thread, or None if that is not certain."""
    candidates = [each for each in _active if each.paused_in is None]
    candidates = [each for each in candidates if each.trace.ended_ns is None] or candidates
    candidates = [each for each in candidates if each.thread not in PREEMPTED_THREADS] or candidates
    if len(candidates) == 1:
        return candidates[0]
    for recording in candidates:
        recording.trace.is_complete = False
    return None


@contextmanager
def working_for(recording: Recording | None) -> Iterator[None]:
    """Make this the current recording of a thread that serves many calls, within the context."""
    token = _current.set(recording)
    try:
        yield
    finally:
        _current.reset(token)


def switch_to(trace: CallTrace | None) -> None:
    """Note that only the call with this trace runs from now on, while the scheduler holds up all others."""
    for recording in _active:
        recording.paused_in = None if recording.trace is trace else NO_THREAD


def is_recording() -> bool:
    """Return whether any call is being recorded. Use it to skip the work of describing an access."""
    return bool(_active)


def record(what: Access | Milestone) -> None:
    """Add an event to the trace of the current call, if there is one."""
    if _active and (recording := current_recording()):
        recording.add(what, recording.stack())


def record_error(error: BaseException) -> None:
    """Note that the current call ends with this exception."""
    if recording := current_recording():
        recording.add(Milestone.RAISED, raising_stack(error))
        recording.trace.error = f"{type(error).__name__}: {error}"


def record_fault(trigger: Trigger, text: str) -> None:
    """Note a fault in the trace of the call that is paused in this thread, or else of the current call."""
    thread = get_ident()
    paused_here = [recording for recording in _active if recording.paused_in == thread]
    recording = paused_here[-1] if paused_here else current_recording()
    if recording is not None:
        recording.add(InjectedFault(trigger, text), recording.stack())


def append_fault(trace: CallTrace, trigger: Trigger, text: str) -> None:
    """Note a fault that follows all events that the call has so far."""
    trace.add(Event(InjectedFault(trigger, text), (), monotonic_ns()))


def prepend_fault(trace: CallTrace, trigger: Trigger, text: str) -> None:
    """Note a fault whose exact position in a call is unknown."""
    trace.events.insert(0, Event(InjectedFault(trigger, text), (), trace.started_ns))


def record_hang() -> None:
    """Note where each call that is still running has got stuck."""
    running = [recording for recording in _active if recording.trace.ended_ns is None]
    unpaused = [recording for recording in running if recording.paused_in is None]
    # A call that polls is paused for a moment in each round, while an interceptor does its work.
    for recording in unpaused or (running if len(running) == 1 else []):
        recording.add(Milestone.STUCK, recording.position())
