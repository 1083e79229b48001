"""The soft time limit of a check. When it expires, the check stops, and what it has done so far counts."""

import contextlib
import math
import signal
import threading
import time
from collections.abc import Iterator

from fencepost.base.errors import DeadlineExceeded
from fencepost.gate.engine.activity import ActivityMonitor
from fencepost.gate.violations.violation import Violation

DEADLINE_SIGNAL = signal.SIGALRM
"""The supervisor sends this twice a second once the time is up."""
HANG_SIGNAL = signal.SIGUSR1
"""The supervisor sends this when a call hangs: the check then reports the call and exits."""
GRACE_SIGNALS = 6  # three seconds in which a technique may notice ``has_expired``, and return by itself
SUSPECT_CALL_S = 1.0  # a call that has run for this long may be hanging


class Deadline:
    """Turns the supervisor's signals into ``DeadlineExceeded``."""

    def __init__(self, activity: ActivityMonitor) -> None:
        self._activity = activity
        self._signals_received = 0
        self._is_enforced = False
        self._first_raised_at = math.inf

    @property
    def has_expired(self) -> bool:
        return self._signals_received > 0

    @property
    def was_raised(self) -> bool:
        """Whether ``DeadlineExceeded`` has been raised. The code under test may have swallowed it."""
        return self._first_raised_at < math.inf

    def may_have_caused(self, violation: Violation) -> bool:
        """Return whether the violation came after ``DeadlineExceeded``, which can interrupt any line of a call."""
        return violation.raised_at >= self._first_raised_at

    @contextlib.contextmanager
    def enforced(self) -> Iterator[None]:
        """Allow ``DeadlineExceeded`` within the context. Outside of it, signals are only counted."""
        self._is_enforced = True
        try:
            yield
        finally:
            self._is_enforced = False

    def handle_signal(self, *_: object) -> None:
        """Handle ``DEADLINE_SIGNAL``."""
        self._signals_received += 1
        if not self._is_enforced or self._signals_received <= GRACE_SIGNALS:
            return
        activity = self._activity.current()
        now = time.monotonic()
        if activity.call and now - activity.started >= SUSPECT_CALL_S:
            return  # a hang is a finding, and must not end as a timeout: let the supervisor decide
        self._first_raised_at = min(self._first_raised_at, now)
        raise DeadlineExceeded


@contextlib.contextmanager
def check_signals_delayed() -> Iterator[None]:
    """Handle the signals that end a check only after the context.

    Blocking them is not enough: the kernel delivers them to another thread, and Python still runs the handler here.
    """
    if threading.current_thread() is not threading.main_thread():  # no handler runs in this thread
        yield
        return
    received: set[int] = set()
    handlers = {
        number: signal.signal(number, lambda number, _frame: received.add(number))
        for number in (DEADLINE_SIGNAL, HANG_SIGNAL)
    }
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
        for pending in sorted(received):
            signal.raise_signal(pending)
