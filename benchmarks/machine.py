"""Describes the machine and the software on which the figures are measured."""

import contextlib
import os
import platform
import sqlite3
from importlib import metadata
from pathlib import Path

import psutil

from benchmarks.errors import BenchmarkError
from fencepost.base.host import usable_cpus
from fencepost.base.text import counted


def describe() -> list[str]:
    memory_gib = psutil.virtual_memory().total / 2**30
    load, _, _ = os.getloadavg()
    python = f"Python {platform.python_version()} on {platform.system()} {platform.machine()}"
    return [
        f"machine:  {_processor()}, {counted(usable_cpus(), 'core')}, {memory_gib:.0f} GiB, load average {load:.1f}",
        f"software: {package('fencepost')}, {python}, SQLite {sqlite3.sqlite_version}",
    ]


def package(name: str) -> str:
    """Return the name of an installed distribution with its version."""
    try:
        return f"{name} {metadata.version(name)}"
    except metadata.PackageNotFoundError:
        raise BenchmarkError(f"{name} is not installed; use `tox run -e bench`") from None


def _processor() -> str:
    with contextlib.suppress(OSError):  # only Linux has this file
        for line in Path("/proc/cpuinfo").read_text().splitlines():
            key, _, value = line.partition(":")
            if key.strip() == "model name":
                return value.strip()
    return platform.processor() or "unknown processor"
