"""Sends signals to whole process trees."""

import contextlib
import os
from collections.abc import Iterable

import psutil


def descendants_of(process: psutil.Process) -> list[psutil.Process]:
    """Return all processes below this one; none if it has exited."""
    try:
        return process.children(recursive=True)
    except psutil.NoSuchProcess:
        return []


def is_alive(process: psutil.Process) -> bool:
    """Return whether this process has not exited yet."""
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


def signal_process_group(number: int, group: int) -> None:
    """Send a signal to the processes that are left in a group, if any."""
    with contextlib.suppress(ProcessLookupError, PermissionError):  # macOS raises the latter if all are zombies
        os.killpg(group, number)


def signal_process_tree(number: int, process: psutil.Process, others: Iterable[psutil.Process] = ()) -> None:
    """Send a signal to the process group that ``process`` leads, to its descendants, and to ``others``.

    The group includes processes whose parent has exited. The descendants include those that have left the group.
    """
    individually = [*others, *descendants_of(process)]  # list them first, because a killed process has no descendants
    if not _is_pid_reused(process):
        signal_process_group(number, process.pid)
    for member in individually:
        with contextlib.suppress(psutil.NoSuchProcess):
            member.send_signal(number)


def _is_pid_reused(process: psutil.Process) -> bool:
    """Return whether another process has this pid now. That can happen only once the whole group has exited."""
    return not process.is_running() and psutil.pid_exists(process.pid)
