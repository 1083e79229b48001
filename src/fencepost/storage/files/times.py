"""Makes the timestamps of files follow the virtual clock, for programs that compare the two to expire a lock file.

The kernel stamps a changed file with the real time. So before the virtual clock advances, each such file is stamped
again with the virtual time. Until then, ``os.stat`` reports the current virtual time in place of the real one.
"""

import contextlib
import functools
import mmap
import os
import time
from collections.abc import Callable, Iterator
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import audit_hook, like_builtin, with_capabilities_of
from fencepost.drivers.files.calls import FileVerb
from fencepost.drivers.files.events import ENTRY_EVENTS, file_events
from fencepost.drivers.files.patch import ignoring_files
from fencepost.storage.files.trace import record_stat
from fencepost.storage.interception.base import Interceptor
from fencepost.storage.interception.tracing import paused
from fencepost.storage.time.clock import VirtualClock

StatFunction = Callable[..., os.stat_result]

NS_PER_S = 10**9
# No check runs for an hour, and the virtual clock is years away: a timestamp this close to the real time is real.
REAL_TIME_WINDOW_NS = 3600 * NS_PER_S

_STAT_FUNCTIONS = ("stat", "lstat", "fstat")
_TIME_FIELDS = ("st_atime", "st_mtime", "st_ctime")  # the last items of a `stat_result`
_LINK_EVENTS = file_events(FileVerb.LINK)  # their second argument is the new file
_RELEVANT_AUDIT_EVENTS = {"open", "os.scandir", "os.utime", *ENTRY_EVENTS} - file_events(FileVerb.DELETE)
_WRITE_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT


class _SharedFlag:
    """A boolean that a process shares with its later forks, in anonymous shared memory."""

    def __init__(self) -> None:
        self._memory = mmap.mmap(-1, 1)

    def __bool__(self) -> bool:
        return bool(self._memory[0])

    def set(self) -> None:
        self._memory[0] = 1

    def clear(self) -> None:
        self._memory[0] = 0


class FileTimeInterceptor(Interceptor):
    """Keeps the timestamps in one directory on the virtual clock, as long as that is frozen."""

    def __init__(self, clock: VirtualClock) -> None:
        self._clock = clock
        self._real_lstat = os.lstat
        self._directory: str | None = None
        # Whether Python code has written to the directory. It stays set, as an open file can be written again unseen.
        # Most targets write only through SQLite, and never pay for a walk of the directory.
        self._was_written = _SharedFlag()
        self._is_stamping = False

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        """Replace ``os.stat`` and its variants, and notice changes to files, within the context."""
        with contextlib.ExitStack() as stack:
            for name in _STAT_FUNCTIONS:
                real_stat = getattr(os, name)
                stat = self._with_virtual_times(real_stat)
                stack.enter_context(patched(os, name, stat))
                stack.enter_context(with_capabilities_of(real_stat, stat))
            stack.enter_context(audit_hook(self._on_audit_event, _RELEVANT_AUDIT_EVENTS))
            stack.enter_context(self._clock.before_advance(self._stamp_changed_files))
            yield

    def track(self, directory: str | os.PathLike[str]) -> None:
        """Follow the changes in this directory from now on, and keep the current timestamps of its files."""
        directory = os.fspath(directory)
        if directory != self._directory:
            self._directory = directory
            self._was_written = _SharedFlag()  # the old one may be inherited, and shared with another check
        self._was_written.clear()

    def _on_audit_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        if self._directory is None:
            return
        path = arguments[1] if event in _LINK_EVENTS else arguments[0]
        if not str(path).startswith(self._directory):
            return
        if event == "os.scandir":
            self._stamp_changed_files()  # `DirEntry.stat` cannot be patched, so the files themselves must be right
        elif event == "open":
            _path, _mode, flags = arguments
            if flags & _WRITE_FLAGS:
                self._was_written.set()
        else:
            self._was_written.set()

    def _stamp_changed_files(self) -> None:
        """Give the current virtual time to everything that has a real timestamp."""
        if self._directory is None or not self._was_written or not self._clock.is_frozen or self._is_stamping:
            return
        now_ns = time.time_ns()
        # The walk raises `os.scandir` events itself.
        with patched(self, "_is_stamping", value=True), paused(), ignoring_files():
            for directory, _, names in os.walk(self._directory):
                for name in names:
                    self._stamp(f"{directory}/{name}", now_ns)
                self._stamp(f"{directory}/", now_ns)

    def _stamp(self, path: str, now_ns: int) -> None:
        with contextlib.suppress(OSError):  # another client has deleted the file
            if self._is_real(self._real_lstat(path).st_mtime_ns):
                os.utime(path, ns=(now_ns, now_ns), follow_symlinks=False)

    def _is_real(self, timestamp_ns: int) -> bool:
        """Return whether this timestamp comes from the real clock although the code under test sees the virtual one."""
        return self._clock.is_frozen and abs(self._clock.real_ns() - timestamp_ns) < REAL_TIME_WINDOW_NS

    def _with_virtual_times(self, real_stat: StatFunction) -> StatFunction:
        @functools.wraps(real_stat)
        def stat(*args: Any, **kwargs: Any) -> os.stat_result:
            record_stat(args[0] if args else kwargs.get("path"))
            result = real_stat(*args, **kwargs)
            if not self._is_real(result.st_ctime_ns):  # any change sets a real ctime, so this file is old
                return result
            is_stamped = not self._is_real(result.st_mtime_ns)
            return _with_times(result, result.st_mtime_ns if is_stamped else time.time_ns())

        return like_builtin(stat)


def _with_times(result: os.stat_result, time_ns: int) -> os.stat_result:
    """Return a copy of ``result`` in which all timestamps are ``time_ns``."""
    # A `stat_result` is immutable. Build the copy from its pickled form, which has the items and the other fields.
    reduced: Any = result.__reduce__()
    _class, (items, fields) = reduced
    items = list(items[: -len(_TIME_FIELDS)])
    for name in _TIME_FIELDS:
        items.append(time_ns // NS_PER_S)
        fields[name] = time_ns / 1e9
        fields[f"{name}_ns"] = time_ns
    return os.stat_result(items, fields)
