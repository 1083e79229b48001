"""Tells Linux from macOS. This is a module of its own because a standalone reproducer embeds no ``__init__.py``."""

import os

IS_LINUX = os.access("/proc/self/task", os.R_OK)
"""This asks for what Fencepost uses, and not for a name. So it is also true of an emulation that provides /proc."""

SCRATCH_PARENT = "/dev/shm" if IS_LINUX else "/tmp"  # noqa: S108 - only as the parent for `mkdtemp`
"""A better place for temporary directories than ``TMPDIR``.

On Linux, it is in memory. On macOS, ``TMPDIR`` is so long that the path of a Unix socket may not fit.
"""
