"""The limits that a container sets through Linux's control groups, in version 1 or 2."""

import contextlib
from collections.abc import Iterator
from pathlib import Path, PurePosixPath


def memory_limits(root: Path) -> Iterator[int]:
    """Yield the limits on the memory of this process, in bytes. ``root`` is that of the file system."""
    for group in _groups("memory", root):
        for name in ("memory.max", "memory.high", "memory.limit_in_bytes"):
            yield from _numbers_in(group / name)


def cpu_quotas(root: Path) -> Iterator[float]:
    """Yield the limits on the CPU time of this process, such as 1.5 after ``docker run --cpus=1.5``."""
    for group in _groups("cpu", root):
        match _numbers_in(group / "cpu.max") or _numbers_in(group / "cpu.cfs_quota_us", group / "cpu.cfs_period_us"):
            case [quota, period] if quota > 0 and period > 0:
                yield quota / period


def _groups(controller: str, root: Path) -> Iterator[Path]:
    """Yield the directories of this process's cgroup and its ancestors. A container sees its own as the top one."""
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
                yield mounts / group
            elif controller in controllers.split(","):
                yield mounts / controller / group


def _numbers_in(*files: Path) -> list[int]:
    with contextlib.suppress(OSError, ValueError):  # a file is missing, or says "max"
        return [int(word) for file in files for word in file.read_text().split()]
    return []
