"""Runs a server under libfaketime, so that Fencepost can set its clock."""

import contextlib
import importlib.util
import shutil
from pathlib import Path

import psutil

from fencepost.base.host.system import IS_LINUX
from fencepost.storage.resources import Resources
from fencepost.storage.scratch import WORLD_READABLE, scratch_directory
from fencepost.storage.time.clock import VirtualClock
from fencepost.storage.time.server_clock import ServerClock

LIBRARY_IN_PACKAGE = "vendor/libfaketime/src/libfaketime.so.1"


def provide_libfaketime(resources: Resources) -> Path | None:
    """Copy the library to where any user can load it, and return its path. Return None if it is not available."""
    spec = importlib.util.find_spec("libfaketime")
    if not IS_LINUX or spec is None or spec.origin is None:
        return None
    directory = resources.enter_context(scratch_directory(executable=True))
    directory.chmod(WORLD_READABLE)
    return Path(shutil.copy(Path(spec.origin).parent / LIBRARY_IN_PACKAGE, directory))


class Faketime:
    """The library and the clock of one server. The clock's file is created in ``directory``.

    The dynamic loader silently ignores a library that it cannot load, so verify that the server follows the clock.
    """

    def __init__(self, library: Path, directory: Path, python_clock: VirtualClock) -> None:
        directory.chmod(WORLD_READABLE)
        self.clock = ServerClock(directory / "time", python_clock)
        self._library = library

    def environment(self) -> dict[str, str]:
        """Return the environment variables that make a new process follow the clock."""
        return {
            "LD_PRELOAD": str(self._library),
            "FAKETIME_TIMESTAMP_FILE": str(self.clock.file),
            "FAKETIME_NO_CACHE": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
            "FAKETIME_FMT": "%s",  # seconds since the epoch
            "TZ": "UTC",  # otherwise the C library looks up the time zone at each reading
        }

    def is_loaded_by(self, pid: int) -> bool:
        """Return whether this process has mapped the library's code."""
        regions = psutil.Process(pid).memory_maps(grouped=False)
        return any(region.path == str(self._library) and "x" in region.perms for region in regions)


def remove_shared_memory(pid: int) -> None:
    """Delete the files that libfaketime created for a process. They would stay behind if the process were killed."""
    if not IS_LINUX:
        return
    for name in ("faketime_shm", "sem.faketime_sem"):
        with contextlib.suppress(OSError):
            Path(f"/dev/shm/{name}_{pid}").unlink()  # noqa: S108 - libfaketime chooses the path
