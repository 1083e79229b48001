"""How much memory this process may use, and how much others do."""

import contextlib
import os
from collections import Counter
from collections.abc import Container
from pathlib import Path

import psutil

from fencepost.base.host.cgroups import memory_limits
from fencepost.base.host.system import IS_LINUX

OWN_SHARE_OF_FORK = 0.25
"""The part of its resident pages that is charged to a fork if the kernel does not say which are shared, as on macOS."""


def allowed_memory(root: Path = Path("/")) -> int:
    """Return the bytes that the machine has, or the limit of a container if that is lower."""
    return min([psutil.virtual_memory().total, *memory_limits(root)])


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
