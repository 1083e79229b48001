"""Finds the frames of the code under test in a stack, so that a finding can name the user's own lines.

This runs for every statement, and also while a profiler counts the C functions that a call uses. So it calls no Python
function outside this module: the profiler would take that for a part of the call.
"""

import gc
import os
import sys
from collections.abc import Iterable, Iterator
from types import FrameType, ModuleType, TracebackType
from typing import NamedTuple

STANDARD_LIBRARY = os.path.dirname(os.__file__) + os.sep
INSTALLED_PACKAGES = "-packages" + os.sep
"""Part of the path of every installed library, whether in site-packages or in Debian's dist-packages."""

PLUMBING = frozenset(
    {
        *("aiofiles", "aiosqlite", "anyio", "apsw", "asgiref", "asyncpg", "django", "greenlet", "peewee", "pg8000"),
        *("psycopg", "psycopg2", "psycopg_pool", "redis", "sqlalchemy", "sqlmodel", "time_machine", "valkey"),
        "hypothesis",  # its callback for the garbage collector reads the clock in the middle of any call
    }
)
"""Drivers, ORMs and the like. They execute statements on behalf of their callers, whose lines say more."""

SHIPPED_PROGRAMS = frozenset({"fencepost.client", "fencepost.worker", "fencepost.worker_postgres"})
"""These are code under test, although they are installed as a part of Fencepost."""

EMBEDDED_PACKAGE = "embedded_fencepost"
"""The name under which a standalone reproducer imports its copies of Fencepost's modules."""

AWAITABLE_ATTRIBUTES = (("cr_frame", "cr_await"), ("gi_frame", "gi_yieldfrom"), ("ag_frame", "ag_await"))
ASYNC_GENERATOR_STEPS = ("async_generator_asend", "async_generator_athrow")


class CallSite(NamedTuple):
    """A line that a frame was executing."""

    path: str
    line: int
    function: str


CallStack = tuple[CallSite, ...]
"""The call sites in the code under test, innermost first."""

_is_under_test_by_path: dict[str, bool] = {}


def call_stack(frame: FrameType | None = None) -> CallStack:
    """Return the call sites that led to this frame, by default to the caller."""
    sites = []
    frame = frame or sys._getframe(1)  # noqa: SLF001 - documented
    while frame is not None:
        # Reading ``f_code`` calls every audit hook, so first rule out the modules that are known not to matter.
        namespace = frame.f_globals
        if _is_under_test_by_path.get(namespace.get("__file__", ""), True) and is_under_test(frame):
            code = frame.f_code
            sites.append(CallSite(code.co_filename, frame.f_lineno, code.co_qualname))
        elif sites and namespace.get("__package__") == "fencepost.gate.engine":
            break  # the engine made this call, and any code under test further out belongs to another one
        frame = frame.f_back
    return tuple(sites)


def frames_from(frame: FrameType | None) -> Iterator[FrameType]:
    """Yield a frame and its callers."""
    while frame is not None:
        yield frame
        frame = frame.f_back


def raising_stack(error: BaseException) -> CallStack:
    """Return the call sites through which an exception has passed."""
    return _sites(_traceback_positions(error.__traceback__))


def awaiting_stack(coroutine: object) -> CallStack:
    """Return the call sites at which a suspended coroutine waits."""
    return stack_of_frames(awaiting_frames(coroutine))


def stack_of_frames(outermost_first: Iterable[FrameType]) -> CallStack:
    """Return the call sites at which these frames are."""
    return _sites((frame, frame.f_lineno) for frame in outermost_first)


def is_under_test(frame: FrameType) -> bool:
    """Return False for a frame of Fencepost, the standard library, generated code or ``PLUMBING``."""
    path = frame.f_code.co_filename
    result = _is_under_test_by_path.get(path)
    if result is None:
        spec = frame.f_globals.get("__spec__")  # it has the real name of a module that runs as ``__main__``
        result = _is_under_test(path, spec.name if spec else str(frame.f_globals.get("__name__")))
        _is_under_test_by_path[path] = result
    return result


def is_module_under_test(module: ModuleType) -> bool:
    """Like ``is_under_test``, for the frames of this module."""
    path = vars(module).get("__file__")
    return isinstance(path, str) and _is_under_test(path, module.__name__)


def _is_under_test(path: str, module: str) -> bool:
    package = module.partition(".")[0]
    if package == "fencepost":
        return module in SHIPPED_PROGRAMS
    if INSTALLED_PACKAGES in path or path.endswith(".pyx"):  # the frames of Cython have relative paths
        return package not in PLUMBING
    return not path.startswith(("<", STANDARD_LIBRARY))


def _sites(outermost_first: Iterable[tuple[FrameType, int]]) -> CallStack:
    sites = []
    for frame, line in outermost_first:
        if is_under_test(frame):
            sites.append(CallSite(frame.f_code.co_filename, line, frame.f_code.co_qualname))
    return tuple(reversed(sites))


def _traceback_positions(traceback: TracebackType | None) -> Iterator[tuple[FrameType, int]]:
    while traceback is not None:
        yield traceback.tb_frame, traceback.tb_lineno
        traceback = traceback.tb_next


def awaiting_frames(awaitable: object) -> Iterator[FrameType]:
    """Yield the frames of a suspended coroutine and of all that it awaits, outermost first."""
    # A chain of awaits consists of coroutines and generators. It ends at a future, which has no frame.
    while True:
        if type(awaitable).__name__ in ASYNC_GENERATOR_STEPS:
            awaitable = gc.get_referents(awaitable)[0]  # it has no attribute for its generator
        for frame_attribute, awaited_attribute in AWAITABLE_ATTRIBUTES:
            if frame := getattr(awaitable, frame_attribute, None):
                yield frame
                awaitable = getattr(awaitable, awaited_attribute, None)
                break
        else:
            return


def current_frames() -> dict[int, FrameType]:
    """Return the innermost frame of each thread, as ``sys._current_frames`` does."""
    return sys._current_frames()  # noqa: SLF001 - documented
