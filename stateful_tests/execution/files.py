"""Where the tests keep a database, and who has it open."""

import os
import tempfile
from pathlib import Path

import psutil

from fencepost.drivers.files.data_files import UNLOCKED_PREFIX

RAM_DISK = "/dev/shm"  # noqa: S108 - only the parent of a private temporary directory


def temporary_directory() -> tempfile.TemporaryDirectory[str]:
    """Create a directory, in memory if possible: on a disk, the tests would mostly wait for fsync."""
    parent = RAM_DISK if os.access(RAM_DISK, os.W_OK) else None
    return tempfile.TemporaryDirectory(prefix=UNLOCKED_PREFIX, dir=parent)  # the sandbox allows those


def count_descriptors(path: Path) -> int:
    """Return how often this process has the file open. Each connection to a database counts once."""
    return len([file for file in psutil.Process().open_files() if Path(file.path) == path.resolve()])
