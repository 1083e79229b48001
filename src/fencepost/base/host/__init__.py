"""The machine that Fencepost runs on, and the environment of its process.

This package holds what differs between Linux and macOS. Code that needs Linux by nature asks ``IS_LINUX`` first.
This module itself must be importable even on Windows.
"""

import contextlib
import ctypes
import importlib.util
import math
import os
from collections.abc import Iterator, Mapping
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.host.cgroups import cpu_quotas
from fencepost.base.host.system import IS_LINUX

IMPORT_ROOT = Path(__file__).parents[3]
"""The directory that another process needs on its path to import this same Fencepost, even if it is not installed."""


def require_supported_platform() -> None:
    """Raise ``ConfigError`` on a platform where checks cannot run, and the engine may not even be importable."""
    if not hasattr(os, "fork") or not importlib.util.find_spec("fcntl"):
        raise ConfigError("unsupported platform: Fencepost requires Linux or macOS; on Windows, use WSL")
    if not IS_LINUX and not hasattr(ctypes.CDLL(None), "proc_pidinfo"):
        raise ConfigError("unsupported platform: Fencepost requires Linux with /proc, or macOS; use a container")


def fork_safe_environment() -> dict[str, str]:
    """Return the variables that keep common libraries from the frameworks of macOS, which may crash in a fork."""
    if IS_LINUX:
        return {}
    variables = {
        "OBJC_DISABLE_INITIALIZE_FORK_SAFETY": "YES",  # this one is read only when a process starts
        "PGGSSENCMODE": "disable",  # libpq would look for Kerberos credentials
    }
    if not any(name.lower().endswith("_proxy") and value for name, value in os.environ.items()):
        variables["no_proxy"] = "*"  # urllib, requests and httpx would ask the system for its proxies
    return variables


def usable_cpus(root: Path = Path("/")) -> int:
    """Return the number of CPUs that this process can keep busy. In a container, the machine may have more."""
    allowed = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    return math.ceil(min([allowed, *cpu_quotas(root)]))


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
