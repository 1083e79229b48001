"""Answers the questions about the machine for which the standard library would start a program.

Libraries ask them as they are imported, which a view may leave to its first request. ``find_library`` alone would
start ``ldconfig``, ``gcc``, ``ld`` and ``objdump``.
"""

import ctypes.util
import os
import platform
import struct
import sys
import sysconfig
import uuid
from collections.abc import Iterator
from pathlib import Path
from types import FunctionType

from fencepost.base.host.system import IS_LINUX
from fencepost.base.patching.attributes import patch_permanently

LOADER_CACHE = Path("/etc/ld.so.cache")
"""What ``ldconfig -p`` prints. The format is that of ``cache_file_new`` in glibc's ``dl-cache.h``."""

_CACHE_MAGIC = b"glibc-ld.so.cache1.1"
_CACHE_HEADER = struct.Struct("=20xI24x")
"""It has the number of entries."""
_CACHE_ENTRY = struct.Struct("=4xI16x")
"""It has the offset of a library's name from the header."""

_NODE = 0x01_00_00_00_00_01
"""The multicast bit says that this is no real hardware address, as in the one that ``getnode`` makes up."""


def answer_without_programs() -> dict[object, object]:
    """Answer ``processor`` from now on, and return the other answers for ``patch_all_modules``. A mock gets none."""
    replacements: dict[object, object] = {
        platform.architecture: _architecture,
        uuid.getnode: lambda: _NODE,  # the original may ask `ip` or `ifconfig`
    }
    if IS_LINUX:  # on macOS, the original only looks at files
        replacements[ctypes.util.find_library] = find_library
    # The original asks `uname -p`, also for `platform()`. Like that on most Linux systems, this says "unknown".
    patch_permanently(platform.uname_result, "processor", "")
    return {old: new for old, new in replacements.items() if _is_original(old)}


def find_library(name: str) -> str | None:
    """Return what ``CDLL`` needs to load a library on Linux, or None. This looks where the original does."""
    for library in _cached_libraries():
        if library.startswith(f"lib{name}."):
            return library
    for directory in _library_directories():
        for path in sorted(Path(directory).glob(f"lib{name}.so*")):
            if _is_library(path):
                return str(path)
    return None


def _cached_libraries() -> Iterator[str]:
    """Yield the names that the dynamic loader knows, the newest version first. musl has no such cache."""
    try:
        content = LOADER_CACHE.read_bytes()
        cache = content[content.index(_CACHE_MAGIC) :]  # before glibc 2.32, an older format comes first
    except OSError, ValueError:
        return
    (count,) = _CACHE_HEADER.unpack_from(cache)
    entries = cache[_CACHE_HEADER.size :][: count * _CACHE_ENTRY.size]
    for (start,) in _CACHE_ENTRY.iter_unpack(entries):
        yield os.fsdecode(cache[start : cache.index(b"\0", start)])


def _library_directories() -> list[str]:
    """Return where the linker looks. The Python of conda also looks in its own prefix."""
    chosen = [each for name in ("LIBRARY_PATH", "LD_LIBRARY_PATH") for each in os.environ.get(name, "").split(":")]
    architecture = sysconfig.get_config_var("MULTIARCH") or ""
    standard = [f"{sys.prefix}/lib", "/usr/local/lib", f"/usr/lib/{architecture}", "/usr/lib64", "/usr/lib", "/lib"]
    return [*filter(None, chosen), *standard]


def _is_library(path: Path) -> bool:
    """Return whether a file is in ELF. Some with such a name are scripts for the linker."""
    try:
        with path.open("rb") as file:
            return file.read(4) == b"\x7fELF"
    except OSError:
        return False


def _architecture(*_: object, **__: object) -> tuple[str, str]:
    """Describe the interpreter. The original asks the program ``file``."""
    return f"{struct.calcsize('P') * 8}bit", "ELF" if IS_LINUX else "Mach-O"


def _is_original(function: object) -> bool:
    return type(function) is FunctionType and function.__globals__["__name__"] in ("ctypes.util", "platform", "uuid")
