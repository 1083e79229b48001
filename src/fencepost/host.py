"""What Fencepost needs of the machine that it runs on."""

import ctypes
import importlib.util
import os
import sys

from fencepost.errors import ConfigError


def require_posix() -> None:
    """Raise ``ConfigError`` on a platform where the engine cannot even be imported."""
    if not hasattr(os, "fork") or not importlib.util.find_spec("fcntl"):
        raise ConfigError("this platform is not supported: Fencepost needs Linux; on Windows, use WSL")


def require_linux() -> None:
    """Raise ``ConfigError`` on a platform where checks cannot be run."""
    require_posix()
    if sys.platform != "linux" or not hasattr(ctypes.CDLL(None), "prctl"):
        raise ConfigError("this platform is not supported: Fencepost needs Linux; use a container or a virtual machine")


def usable_cpus() -> int:
    """The number of CPUs that this process may run on."""
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1
