"""Tells the data files of a program from its code. Opening a data file is a failpoint."""

import os

DATABASE_NAME = "queue.db"
"""The last component of the path that ``open`` receives. A target may also make it a directory or a prefix."""
SCRATCH_PREFIX = "fencepost-check-"
"""The prefix of Fencepost's own directories. Fencepost deletes any directory with it that is not locked."""
UNLOCKED_PREFIX = f"new-{SCRATCH_PREFIX}"
"""A new directory has this prefix until it is locked."""


def is_data_file(path: str, directories: tuple[str, ...]) -> bool:
    """Return whether ``path`` derives from ``DATABASE_NAME``, or lies in one of ``directories`` and is not code."""
    if DATABASE_NAME in path:
        return True
    return os.path.abspath(path).startswith(directories) and not path.endswith((".py", ".pyc"))
