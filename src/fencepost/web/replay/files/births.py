"""Tells which files did not exist yet when the request of a checkpoint began."""

import ctypes
import os
import posix
import struct

_libc = ctypes.CDLL(None)

_CLOCK_REALTIME = 0
_NS_PER_S = 10**9

# See statx(2).
_AT_FDCWD, _AT_SYMLINK_NOFOLLOW = -100, 0x100
_STATX_BTIME = 0x800
_STATX_BYTES = 256
_MASK_AND_BIRTH = struct.Struct("=I76xqI")


class _LastFork:
    """When the test process has last forked. In a checkpoint, that is just before its request.

    The checkpoint cannot read the clock itself: the test may have finished the request before it gets to run.
    """

    def __init__(self) -> None:
        self.time_ns: int | None = None
        self._test_process = posix.getpid()
        os.register_at_fork(before=self._note)

    def _note(self) -> None:
        if posix.getpid() == self._test_process:
            now = (ctypes.c_long * 2)()
            _libc.clock_gettime(_CLOCK_REALTIME, now)  # the test may have frozen the clocks of `time`
            self.time_ns = now[0] * _NS_PER_S + now[1]


_last_fork = _LastFork()


def is_newer_than_request(path: str) -> bool:
    """Return False if in doubt. A file system may not record births, and its clock may lag by a few milliseconds."""
    birth_ns = _birth_ns(path)
    return birth_ns is not None and _last_fork.time_ns is not None and birth_ns > _last_fork.time_ns


def _birth_ns(path: str) -> int | None:
    if not hasattr(_libc, "statx"):
        seconds = getattr(posix.lstat(path), "st_birthtime", None)  # macOS has it
        return None if seconds is None else int(seconds * _NS_PER_S)
    result = ctypes.create_string_buffer(_STATX_BYTES)
    _libc.statx(_AT_FDCWD, os.fsencode(path), _AT_SYMLINK_NOFOLLOW, _STATX_BTIME, result)
    mask, seconds, nanoseconds = _MASK_AND_BIRTH.unpack_from(result)  # after a failure, the mask is still empty
    return int(seconds * _NS_PER_S + nanoseconds) if mask & _STATX_BTIME else None
