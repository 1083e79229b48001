"""Lets an audit hook replace the call that it is told about, as when it sends a log file to ``/dev/null``.

A hook can only raise an exception. So the function is wrapped in a *diverter*, which catches that exception and makes
the other call. Why not decide in the wrapper? A profiler numbers the C functions that return within a call (see
``program/moments.py``), and would count those of the decision, too. It does not see an audit hook.
"""

import functools
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from types import FrameType
from typing import Any

from fencepost.base.call_sites import frames_from
from fencepost.base.patching.attributes import patched_everywhere
from fencepost.base.patching.builtins import audited_frame, like_builtin, with_capabilities_of

Function = Callable[..., Any]

_DIVERTER = "_call_or_divert"


class _Diverted(BaseException):
    def __init__(self, instead: Function) -> None:
        self.instead = instead


def diverter(function: Function) -> Function:
    """Return a function that calls this one, unless an audit hook calls ``divert`` meanwhile."""

    @functools.wraps(function)
    def _call_or_divert(*arguments: Any, **options: Any) -> Any:
        try:
            return function(*arguments, **options)
        except _Diverted as diverted:
            instead = diverted.instead
        return instead(function, *arguments, **options)

    return like_builtin(_call_or_divert)


@contextmanager
def divertible(*functions: Function) -> Iterator[None]:
    """Replace these builtins by their diverters within the context, under all of their names."""
    replacements: dict[Any, Any] = {function: diverter(function) for function in functions}
    with ExitStack() as stack:
        stack.enter_context(patched_everywhere(replacements))
        for function, replacement in replacements.items():
            stack.enter_context(with_capabilities_of(function, replacement))
        yield


def divert(name: str, instead: Function) -> None:
    """In an audit hook: abandon the call of the function with this name, and call ``instead(function, *arguments)``.

    This returns if no diverter has made that call, as when the code uses ``io.FileIO`` in place of ``open``.
    """
    frames = frames_from(audited_frame())
    innermost = next((frame for frame in frames if frame.f_code.co_name == _DIVERTER), None)
    if innermost and innermost.f_locals["function"].__name__ == name:
        raise _Diverted(instead)


def real_caller(frame: FrameType) -> FrameType:
    """Return the frame that would have called a builtin if the sandbox had not wrapped that."""
    while frame.f_back and frame.f_code.co_name in (_DIVERTER, "open_by_full_path"):
        frame = frame.f_back
    return frame
