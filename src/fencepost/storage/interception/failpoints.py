"""Failpoints: the points within a call at which a fault can be injected or another client can run.

Interceptors ``announce`` each failpoint just before it happens. Techniques listen with ``on_failpoint`` or
``at_failpoint``. The call is paused until the listener's action returns. The action runs in the thread of the call or,
for PostgreSQL, in the thread of the proxy that holds back the statement.
"""

import itertools
from collections import deque
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from enum import Enum, auto
from threading import get_ident

from fencepost.base.patching.attributes import patched
from fencepost.storage.interception.tracing import paused

# A call that reaches more failpoints than this without any new one is polling for another client's lock.
MAX_REPEATS = 500
RECENT_FAILPOINTS = 16  # a failpoint is new unless it is among these, so a retried transaction may be this long


class FailpointKind(Enum):
    """What the code under test is about to do."""

    STATEMENT = auto()
    """Execute an SQLite statement."""
    FILE_OPEN = auto()
    """Open a data file."""
    REQUEST = auto()
    """Send a statement or a command to a server."""
    HOOK = auto()
    """Return from a fault hook: a callback that the code under test calls with the name of a point in its work."""


@dataclass(frozen=True, slots=True)
class Failpoint:
    """A point that a call has reached. ``text`` names it in reports: the statement, the file or the hook."""

    kind: FailpointKind
    text: str


FailpointAction = Callable[[Failpoint], object]


@dataclass(slots=True)
class Listener:
    """What happens when the threads of one client reach a failpoint, or wait for another client."""

    on_failpoint: FailpointAction | None = None
    on_blocked: Callable[[], object] | None = None
    on_effect: Callable[[str], object] | None = None
    recent_texts: deque[str] = field(default_factory=lambda: deque(maxlen=RECENT_FAILPOINTS))
    repeats: int = 0  # how many failpoints in a row have not been new


# This state is global because the code under test reaches failpoints through the standard library, which passes no
# context along. It is not a `threading.local`, because all threads without a listener of their own share the default.
_default_listener = Listener()
_listener_by_thread: dict[int, Listener] = {}
_deferred_errors: list[Exception] = []


def current_listener() -> Listener:
    """Return the listener of the calling thread."""
    return _listener_by_thread.get(get_ident(), _default_listener)


def bind_listener(listener: Listener | None = None) -> None:
    """From now on, send the failpoints of the calling thread to ``listener``, or to a new listener if that is None."""
    _listener_by_thread[get_ident()] = listener or Listener()


def begin_call() -> None:
    """Forget the failpoints of the calling thread so far, so that many similar calls do not look like polling."""
    current_listener().recent_texts.clear()


def is_listening() -> bool:
    """Return whether a failpoint in the calling thread would trigger an action."""
    return current_listener().on_failpoint is not None


def announce(failpoint: Failpoint) -> None:
    """Report that the calling thread has reached a failpoint, and run the listener's action."""
    listener = current_listener()
    if _is_polling(listener, failpoint.text):
        report_blocked()

    action = listener.on_failpoint
    if action is None:
        return
    listener.on_failpoint = None  # the action may use the storage itself, which must not trigger it again
    try:
        with paused():
            action(failpoint)
    finally:
        listener.on_failpoint = action


def announce_for(thread: int | None, failpoint: Failpoint, pattern: str) -> None:
    """Report, from a proxy's thread, that another thread has reached a failpoint. None stands for the default listener.

    ``pattern`` is the text without the values that change while a call polls. The other thread cannot catch an error of
    the action, so that is deferred.
    """
    listener = _default_listener if thread is None else _listener_by_thread.get(thread, _default_listener)
    # A coroutine does not wait for the action, and may change its listener meanwhile. So mute this thread instead.
    bind_listener()
    try:
        with paused():
            if _is_polling(listener, pattern) and (on_polling := listener.on_blocked):
                on_polling()
            if action := listener.on_failpoint:
                action(failpoint)
    except Exception as error:  # noqa: BLE001 - `raise_deferred` raises it
        defer(error)
    finally:
        del _listener_by_thread[get_ident()]


def defer(error: Exception) -> None:
    """Keep an error of a proxy's thread until the current call of the code under test has ended."""
    _deferred_errors.append(error)


def raise_deferred() -> None:
    """Raise the first error that was deferred since the last time, if there is one."""
    if _deferred_errors:
        error = _deferred_errors[0]
        _deferred_errors.clear()
        raise error


def _is_polling(listener: Listener, text: str) -> bool:
    """Note a failpoint, and return whether too many in a row have not been new."""
    if text in listener.recent_texts:
        listener.repeats += 1
    else:
        listener.recent_texts.append(text)
        listener.repeats = 0
    return listener.repeats > MAX_REPEATS


def reach(hook_name: str) -> None:
    """Announce a named fault hook. Adapters pass this function to the code under test as its ``fault`` callback."""
    announce(Failpoint(FailpointKind.HOOK, hook_name))


def announce_effect(text: str) -> None:
    """Report that the calling thread is just before or after an effect. That is not a numbered failpoint."""
    action = current_listener().on_effect
    if action is not None:
        action(text)


def report_blocked() -> None:
    """Report that the calling thread waits, perhaps for a lock that only a paused client can release."""
    action = current_listener().on_blocked
    if action is not None:
        with paused():
            action()


def on_failpoint(action: FailpointAction | None) -> AbstractContextManager[None]:
    """Run ``action`` at each failpoint that this thread reaches within the context. None mutes an outer action."""
    return patched(current_listener(), "on_failpoint", action)


def at_failpoint(number: int, action: FailpointAction) -> AbstractContextManager[None]:
    """Run ``action`` at a single failpoint: the one with this number, counted from 0 within the context."""
    numbers = itertools.count()

    def count(failpoint: Failpoint) -> None:
        if next(numbers) == number:
            action(failpoint)

    return on_failpoint(count)


def on_blocked(action: Callable[[], object]) -> AbstractContextManager[None]:
    """Run ``action`` each time that this thread waits within the context."""
    return patched(current_listener(), "on_blocked", action)


def on_effect(action: Callable[[str], object]) -> AbstractContextManager[None]:
    """Run ``action`` just before and just after each effect of this thread within the context, with a description."""
    return patched(current_listener(), "on_effect", action)
