"""Find out from a stack which line of the user's code, or which library, caused a call or an exception."""

import os
import sys
import traceback
from collections.abc import Iterable, Iterator
from pathlib import Path
from types import FrameType

from fencepost.base.call_sites import EMBEDDED_PACKAGE, INSTALLED_PACKAGES, current_frames, frames_from

START_DIRECTORY = os.getcwd()
"""File names are shown relative to this. It is saved now because checks change to scratch directories."""

_FENCEPOST = str(Path(__file__).parents[1]) + os.sep
_TRANSPORTS = {"anyio", "eventlet", "gevent", "trio"}
"""Libraries that connect on behalf of others, as the standard library does."""

_UNKNOWN_LINE = "unknown location"

Position = tuple[FrameType, int]
"""A frame, and the number of a line in it."""


def calling_line() -> str:
    """Return ``file:line`` of the user's code that led to this call, or else of a library."""
    stack = list(traceback.walk_stack(sys._getframe()))  # noqa: SLF001 - documented
    return _users_line(stack) or _users_line(_waiting_elsewhere()) or _library_line(stack) or _UNKNOWN_LINE


def raising_line(error: BaseException) -> str:
    """Return ``file:line`` of the user's code that raised or propagated the error, or else of a library."""
    return raising_line_if_known(error) or _UNKNOWN_LINE


def raising_line_if_known(error: BaseException) -> str | None:
    """Return ``raising_line``, or None if the error passed only through Fencepost and the standard library."""
    stack = list(traceback.walk_tb(error.__traceback__))
    stack.reverse()  # innermost first, as from walk_stack
    return _users_line(stack) or _library_line(stack)


def calling_package() -> str | None:
    """Return the top-level package that made this call, skipping Fencepost, the standard library and transports."""
    for frame, _ in traceback.walk_stack(sys._getframe()):  # noqa: SLF001 - documented
        if not _is_infrastructure(frame) and _package(frame) not in _TRANSPORTS:
            return _package(frame)
    return None


def _waiting_elsewhere() -> Iterator[Position]:
    """Yield the positions of all threads and tasks: a pool connects in one while the user's code waits in another."""
    for innermost in current_frames().values():
        yield from ((frame, frame.f_lineno) for frame in frames_from(innermost))
    asyncio = sys.modules.get("asyncio")
    if asyncio and asyncio._get_running_loop():  # noqa: SLF001 - the public function raises without a loop
        for task in asyncio.all_tasks():
            yield from ((frame, frame.f_lineno) for frame in task.get_stack())


def _users_line(stack: Iterable[Position]) -> str | None:
    for frame, line in stack:
        if not _is_infrastructure(frame) and INSTALLED_PACKAGES not in frame.f_code.co_filename:
            return _location(frame, line)
    return None


def _library_line(stack: Iterable[Position]) -> str | None:
    for frame, line in stack:
        if not _is_infrastructure(frame):
            return _location(frame, line)
    return None


def _package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _is_infrastructure(frame: FrameType) -> bool:
    """Return whether a frame belongs to neither the user nor a library that the user chose."""
    file = frame.f_code.co_filename
    is_generated = file.startswith("<")
    is_entry_point = _package(frame) == "sitecustomize" or os.path.dirname(file).endswith("/bin")
    is_fencepost = file.startswith(_FENCEPOST) or _package(frame) == EMBEDDED_PACKAGE
    return is_generated or is_entry_point or is_fencepost or _package(frame) in sys.stdlib_module_names


def _location(frame: FrameType, line: int) -> str:
    _, _, file = frame.f_code.co_filename.rpartition(INSTALLED_PACKAGES)
    return f"{file.removeprefix(START_DIRECTORY + os.sep)}:{line}"
