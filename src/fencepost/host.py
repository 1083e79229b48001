"""The machine that Fencepost runs on, and the environment of its process."""

import contextlib
import ctypes
import importlib.util
import os
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

from fencepost.errors import ConfigError

IMPORT_ROOT = Path(__file__).parents[1]
"""The directory that another process needs on its path to import this same Fencepost, even if it is not installed."""


def require_posix() -> None:
    """Raise ``ConfigError`` on a platform where the engine cannot even be imported."""
    if not hasattr(os, "fork") or not importlib.util.find_spec("fcntl"):
        raise ConfigError("unsupported platform: Fencepost requires Linux; on Windows, use WSL")


def require_linux() -> None:
    """Raise ``ConfigError`` on a platform where checks cannot run."""
    require_posix()
    # A runner calls prctl to adopt the orphans of its checks, so that it can kill them.
    if sys.platform != "linux" or not hasattr(ctypes.CDLL(None), "prctl"):
        raise ConfigError("unsupported platform: Fencepost requires Linux; use a container or a virtual machine")


def usable_cpus() -> int:
    """Return the number of CPUs that this process may run on. In a container, the machine may have more."""
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


@contextlib.contextmanager
def changed_environment(variables: Mapping[str, str | None]) -> Iterator[None]:
    """Set environment variables within the context. A value of None removes the variable."""
    originals = {name: os.environ.get(name) for name in variables}
    _update_environment(variables)
    try:
        yield
    finally:
        _update_environment(originals)


def _update_environment(variables: Mapping[str, str | None]) -> None:
    for name, value in variables.items():
        if value is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = value
