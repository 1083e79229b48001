"""Tells the supervisor which call of the code under test is running, so that it can notice a hang."""

import mmap
import time
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from struct import Struct

from fencepost.storage.interception.failpoints import raise_deferred

_RECORD = Struct("d256p???")  # the fields of ``Activity``; a longer call is truncated
_EMPTY_RECORD = bytes(_RECORD.size)


@dataclass(frozen=True)
class Activity:
    """A call in progress. ``call`` is its source text, and empty if no call is running."""

    started: float = 0.0  # by time.monotonic()
    call: str = ""
    on_reused_handle: bool = False
    waits_forever: bool = False
    """Whether the call has waited so long on the virtual clock that more real time would make no difference."""
    waits_for_a_runner: bool = False
    """Whether another runner has the work that is needed next. Its own supervisor will end that if it hangs."""


class ActivityMonitor:
    """Holds the current ``Activity`` in memory that is shared with every fork of the process that created it.

    There is no lock, because a process may be killed at any moment. A reader can see a record that is half written.
    That does no harm: a hang is a record that stays the same for many seconds.
    """

    def __init__(self) -> None:
        self._memory = mmap.mmap(-1, _RECORD.size)

    def running(self, call: str, *, on_reused_handle: bool = False) -> AbstractContextManager[None]:
        """Return a context within which this call is the current activity. Contexts may be nested.

        At its end, the context raises any error that a proxy's thread has met on behalf of the call.
        """
        return _Running(self._memory, _pack(Activity(time.monotonic(), call, on_reused_handle)))

    def waiting_for_a_runner(self) -> AbstractContextManager[None]:
        """Return a context in which this process may make no progress for any time."""
        return _Running(self._memory, _pack(Activity(waits_for_a_runner=True)))

    def show(self, activity: Activity) -> None:
        """Replace the current activity. Calls that take turns need this, since they do not end in reverse order."""
        self._memory[:] = _pack(activity)

    def note_endless_wait(self) -> None:
        """Tell the supervisor that the current call will never return."""
        self.show(replace(self.current(), waits_forever=True))

    def current(self) -> Activity:
        """Return the call in progress, in this process or in one of its forks."""
        started, call, *flags = _RECORD.unpack(self._memory[:])
        return Activity(started, call.decode(errors="replace"), *flags)

    def clear(self) -> None:
        """Forget the current activity, because its process was killed."""
        self._memory[:] = _EMPTY_RECORD

    def detach(self) -> None:
        """Stop sharing: the calls of this process are invisible to the supervisor from now on."""
        self._memory = mmap.mmap(-1, _RECORD.size)


def _pack(activity: Activity) -> bytes:
    flags = activity.on_reused_handle, activity.waits_forever, activity.waits_for_a_runner
    return _RECORD.pack(activity.started, activity.call.encode(errors="replace"), *flags)


class _Running:
    """A class rather than ``contextlib.contextmanager``, which would add a generator to every call."""

    def __init__(self, memory: mmap.mmap, record: bytes) -> None:
        self._memory = memory
        self._record = record
        self._outer_record = _EMPTY_RECORD

    def __enter__(self) -> None:
        self._outer_record = self._memory[:]
        self._memory[:] = self._record

    def __exit__(self, *_: object) -> None:
        self._memory[:] = self._outer_record
        raise_deferred()
