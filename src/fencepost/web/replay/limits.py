"""Keeps a fork of the test process from outliving its examiner, and from exhausting the machine."""

import contextlib
import os
import posix
import re
import resource

from fencepost.base.host.sockets import end_on_activity
from fencepost.base.host.system import IS_LINUX
from fencepost.sandbox.kernel import read_proc
from fencepost.web.data.channel import Channel

NICENESS = 5
"""The priority of the plugin's processes. The tests go first, since some of them measure time."""
MAX_GROWTH_BYTES = 2 * 2**30
"""How much memory a fork may allocate."""
MAX_FILE_BYTES = 2**30
"""The largest file that a fork may write. Temporary files may be in memory, too."""


def tether(lifeline: Channel, owner: int) -> None:
    """Have the kernel kill ``owner`` once the other end of a silent channel is closed. That also ends a hang in C.

    ``owner`` is this process, or the negated id of its group.
    """
    end_on_activity(lifeline.fileno(), owner)
    if lifeline.is_ready(0):  # it is closed already
        posix._exit(1)  # noqa: SLF001 - documented


def limit_resources() -> None:
    _lower_limit(resource.RLIMIT_FSIZE, MAX_FILE_BYTES)
    _lower_limit(resource.RLIMIT_CORE, 0)
    if IS_LINUX:  # macOS does not enforce a limit on memory
        _limit_memory()


def _limit_memory() -> None:
    if used := re.search(r"VmData:\s*(\d+) kB", read_proc("status")):
        _lower_limit(resource.RLIMIT_DATA, int(used[1]) * 1024 + MAX_GROWTH_BYTES)
    with contextlib.suppress(OSError):  # if memory runs out, the kernel should kill this rather than the tests
        descriptor = posix.open("/proc/self/oom_score_adj", os.O_WRONLY)
        posix.write(descriptor, b"1000")
        posix.close(descriptor)


def _lower_limit(kind: int, limit: int) -> None:
    soft, hard = resource.getrlimit(kind)
    if soft == resource.RLIM_INFINITY or soft > limit:
        resource.setrlimit(kind, (limit, hard))
