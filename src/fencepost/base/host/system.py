"""Tells Linux from macOS. This is a module of its own because a standalone reproducer embeds no ``__init__.py``."""

import os

IS_LINUX = os.access("/proc/self/task", os.R_OK)
"""This asks for what Fencepost uses, and not for a name. So it is also true of an emulation that provides /proc."""
