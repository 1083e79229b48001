"""Run an action at a chosen moment inside a call.

A *moment* is the return of a function that is written in C. That is where Python runs signal handlers and where another
thread may have taken over, and a profiler can observe it without changing the code under test.
"""

import gc
import itertools
import sqlite3
import sys
import threading
import types
from collections.abc import Awaitable, Callable
from opcode import opmap
from types import FrameType
from typing import Any

from fencepost.sandbox.diversion import real_caller

MomentMatcher = Callable[[FrameType, Any], bool]
"""Takes the frame of the caller and the C function that just returned, and returns whether this is the moment."""

PYTHON_DRIVER_WAITS = {
    "Connection.wait": types.SimpleNamespace(__name__="wait"),  # psycopg
    "AsyncConnection.wait": types.SimpleNamespace(__name__="wait"),
    "CoreConnection.handle_messages": types.SimpleNamespace(__name__="handle_messages"),  # pg8000
}
"""The methods in which a driver that is written in Python receives a result, each with a stand-in for a C function."""


def nth_return(number: int, function_name: str) -> MomentMatcher:
    """Match the ``number``-th return, counted from 1, of a C function with this name.

    With an empty name, every method of a SQLite connection or cursor counts. A matcher can be used only once.
    """
    counter = itertools.count(1)

    def matches(_caller: FrameType, function: Any) -> bool:
        if function_name:
            counts = function.__name__ == function_name
        else:
            owner = getattr(function, "__self__", None)
            counts = isinstance(owner, sqlite3.Connection | sqlite3.Cursor)
        return counts and next(counter) == number

    return matches


def no_moment(_caller: FrameType, _function: object) -> bool:
    """Match no moment at all."""
    return False


def at_moment(call: Callable[[], object], moment: MomentMatcher, action: Callable[[], object]) -> bool:
    """Run ``call``, and run the action at the first matching moment. Return whether that moment was reached.

    An exception from the action is raised inside the call, like one from a signal handler.
    """
    reached = False
    uses_python_driver = "psycopg" in sys.modules or "pg8000" in sys.modules
    this_thread = threading.local()

    def note_collection(phase: str, _info: object) -> None:
        # Finalizers run at other points in each trial, so their moments would shift the numbers of all later ones.
        this_thread.is_collecting = phase == "start"

    def profiler(frame: FrameType, event: str, argument: object) -> None:
        nonlocal reached
        if event == "c_return" and not is_entering_block(frame, argument):
            function = argument
        elif uses_python_driver and event == "return" and is_driver_result(frame, argument):
            function = PYTHON_DRIVER_WAITS[frame.f_code.co_qualname]
        else:
            return
        if not this_thread.is_collecting and moment(real_caller(frame), function):
            sys.setprofile(None)
            reached = True
            action()

    this_thread.is_collecting = False
    gc.callbacks.append(note_collection)
    sys.setprofile(profiler)
    try:
        call()
    finally:
        sys.setprofile(None)
        gc.callbacks.remove(note_collection)
    return reached


def is_entering_block(frame: FrameType, function: Any) -> bool:
    """Whether a ``with`` statement has called this function. Python runs no signal handler until the block has begun.

    So ``with lock:`` cannot leak the lock, whereas ``lock.__enter__()`` can.
    """
    if function.__name__ != "__enter__":
        return False
    # A ``with`` statement compiles to LOAD_SPECIAL and then CALL. An instruction has two bytes.
    previous_opcode = frame.f_code.co_code[frame.f_lasti - 2]
    return previous_opcode == opmap["LOAD_SPECIAL"]


def is_driver_result(frame: FrameType, value: object) -> bool:
    """Whether this frame returns the result of a statement from one of ``PYTHON_DRIVER_WAITS``."""
    # A profiler also sees a return each time a coroutine is suspended. The value is then the awaited future.
    return frame.f_code.co_qualname in PYTHON_DRIVER_WAITS and not isinstance(value, Awaitable)
