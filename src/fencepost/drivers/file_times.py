"""When a file was changed, as Python's clock says it: a program may compare the two, as a lock that ends by itself.

The operating system writes the real time. Where Python's clock is set, each file that was changed gets that time before
the clock goes on; whoever asks earlier is told the same.
"""

import contextlib
import functools
import mmap
import os
import sys
import time
from collections.abc import Callable
from typing import Any, cast

from fencepost.drivers.sql_time import Leading
from fencepost.failpoints import like_builtin

EVENTS = ("open", "os.mkdir", "os.rename", "os.scandir", "os.utime")
"""How Python names what changes a file or a folder, or shows their times."""
LATELY_NS = 3600 * 10**9  # no check takes so long: a real time that is younger was written by it


class Times:
    """``folder``: the watched one. ``changed``: Python has changed a file there. ``looks``: ``keep`` is running."""

    folder, looks = "", False
    changed = mmap.mmap(-1, 1)


def begin(folder: str) -> None:
    """From now on, the files in this folder are those of the system. They all have their times."""
    if folder != Times.folder:
        Times.changed = mmap.mmap(-1, 1)  # shared with the copies of this process, but with no other check
    Times.folder, Times.changed[0] = folder, False


def keep() -> None:
    """Each file of the system that was changed since the last time was changed now."""
    if not Times.changed[0] or not Leading.clock or Times.looks:
        return
    now, Times.looks = time.time_ns(), True
    for folder, _, files in os.walk(Times.folder):
        for name in (*files, ""):
            with contextlib.suppress(OSError):  # somebody else has deleted it
                if _is_real(_really_lstat(path := f"{folder}/{name}").st_mtime_ns):
                    os.utime(path, ns=(now, now), follow_symlinks=False)
    Times.looks = False


def _is_real(time_ns: int) -> bool:
    return bool(Leading.clock) and abs(Leading.clock.really_ns() - time_ns) < LATELY_NS


def _told(look: Callable[..., os.stat_result]) -> Callable[..., os.stat_result]:
    """Takes the place of ``os.stat`` and the like."""

    @like_builtin
    @functools.wraps(look)
    def stat(*arguments: Any, **options: Any) -> os.stat_result:
        found = look(*arguments, **options)
        if not _is_real(found.st_ctime_ns):  # nobody can set this one
            return found
        changed = time.time_ns() if _is_real(found.st_mtime_ns) else found.st_mtime_ns
        made: Any = found.__reduce__()
        _, (values, more) = made
        for name in ("st_atime", "st_mtime", "st_ctime"):
            more |= {name: changed / 1e9, f"{name}_ns": changed}
        return os.stat_result((*values[:7], *[changed // 10**9] * 3), more)

    for able in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
        if look in able:
            able.add(stat)
    return cast("Callable[..., os.stat_result]", stat)


def _notice(event: str, arguments: tuple[Any, ...]) -> None:
    if event in EVENTS and Times.folder and str(arguments[0]).startswith(Times.folder):
        if event == "os.scandir":  # its entries know the times, too
            keep()
        elif event != "open" or arguments[2] & (os.O_WRONLY | os.O_RDWR | os.O_CREAT):
            Times.changed[0] = True


_really_lstat = os.lstat
os.stat, os.lstat, os.fstat = _told(os.stat), _told(os.lstat), _told(os.fstat)
sys.addaudithook(_notice)
