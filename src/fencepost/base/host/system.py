"""Tells Linux from macOS. The modules ``host_*`` are the part of ``base.host`` that reproducers need, too."""

import os

IS_LINUX = os.access("/proc/self/task", os.R_OK)
"""This asks for what Fencepost uses, and not for a name. So it is also true of an emulation that provides /proc."""
