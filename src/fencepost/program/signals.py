"""Deliver a signal in the middle of a call."""

import signal
from collections.abc import Callable

from fencepost.program.moments import MomentMatcher, at_moment, nth_return


def interrupted(call: Callable[[], object], number: int, function: str = "", by: int = signal.SIGINT) -> bool:
    """Run ``call``, and deliver the signal ``by`` when the named C function has returned ``number`` times.

    Without a name, every method of a SQLite connection or cursor counts. Return whether the call got that far.
    """
    return signal_at_moment(call, nth_return(number, function), by)


def signal_at_moment(call: Callable[[], object], moment: MomentMatcher, signal_number: int) -> bool:
    """Run ``call``, and deliver the signal at this moment. Return whether the call got that far."""
    try:
        return at_moment(call, moment, lambda: signal.raise_signal(signal_number))
    except KeyboardInterrupt, SystemExit:  # what handlers of SIGINT and SIGTERM raise
        return True
