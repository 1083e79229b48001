"""How much memory this process may use, and how much others do."""

import contextlib
import os
from collections import Counter
from collections.abc import Container, Iterator
from pathlib import Path, PurePosixPath

import psutil

from fencepost.base.host.system import IS_LINUX

OWN_SHARE_OF_FORK = 0.25
"""The part of its resident pages that is charged to a fork if the kernel does not say which are shared, as on macOS."""


def allowed_memory(root: Path = Path("/")) -> int:
    """Return the bytes that the machine has, or the limit of a container if that is lower."""
    limits = [psutil.virtual_memory().total]
    for file in _files_with_limits(root):
        with contextlib.suppress(OSError, ValueError):  # it is missing, or says "max"
            limits.append(int(file.read_text()))
    return min(limits)


def _files_with_limits(root: Path) -> Iterator[Path]:
    """Yield the files of this process's cgroup and of its ancestors. A container sees its own cgroup as the top one."""
    try:
        memberships = (root / "proc/self/cgroup").read_text()
    except OSError:  # macOS has no such file, and a sandbox may forbid reading it
        return
    mounts = root / "sys/fs/cgroup"
    for line in memberships.splitlines():
        _, controllers, path = line.split(":", maxsplit=2)
        own = PurePosixPath(path.lstrip("/"))
        for group in (own, *own.parents):
            if not controllers:  # version 2
                yield mounts / group / "memory.max"
                yield mounts / group / "memory.high"
            elif "memory" in controllers.split(","):
                yield mounts / "memory" / group / "memory.limit_in_bytes"


def memory_by_session(sessions: Container[int]) -> Counter[int]:
    """Return the bytes that the processes of each session take. A session that has ended is left out.

    A shared page is divided among its users. The kernel visits each page for that, which takes milliseconds a process.
    """
    sizes: Counter[int] = Counter()
    for pid in psutil.pids():
        with contextlib.suppress(OSError, psutil.Error):  # it has ended
            if (session := os.getsid(pid)) in sessions:
                sizes[session] += _size_of(psutil.Process(pid))
    return sizes


def _size_of(process: psutil.Process) -> int:
    sizes = process.memory_full_info() if IS_LINUX else process.memory_info()
    return int(getattr(sizes, "pss", sizes.rss * OWN_SHARE_OF_FORK))
