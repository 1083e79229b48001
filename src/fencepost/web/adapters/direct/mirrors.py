"""Hides the wrapper that records a call from a function that looks at its callers.

A warning's ``stacklevel``, the ``funcName`` of a log record and ``inspect.stack()`` all count frames. So the wrapper
calls the function through *mirrors*: frames with the file, the name, the line and the globals of the test's own.
"""

import functools
from collections.abc import Awaitable, Callable
from itertools import islice
from types import FrameType, FunctionType
from typing import Any

from fencepost.base.call_sites import frames_from

# ruff: noqa: ARG001, FBT001 - pytest hides a frame with the variable `__tracebackhide__`

MIRRORED_FRAMES = 5
"""More than any usual ``stacklevel``. Each mirror adds to the depth of the stack."""


def as_called_from(caller: FrameType, callee: Callable[..., Any], *, is_async: bool) -> Callable[..., Any]:
    """Return a function that calls ``callee`` through mirrors of this frame and its callers."""
    template = _await if is_async else _call
    for frame in islice(frames_from(caller), MIRRORED_FRAMES):
        code = template.__code__.replace(
            co_filename=frame.f_code.co_filename,
            co_name=frame.f_code.co_name,
            co_qualname=frame.f_code.co_qualname,
            co_firstlineno=max((frame.f_lineno or 0) - 1, 0),  # the body of a template is on its second line
        )
        callee = functools.partial(FunctionType(code, frame.f_globals), callee, True)  # noqa: FBT003 - as above
    return callee


def _call(callee: Callable[..., Any], __tracebackhide__: bool, /, *args: Any, **kwargs: Any) -> Any:
    return callee(*args, **kwargs)


async def _await(callee: Callable[..., Awaitable[Any]], __tracebackhide__: bool, /, *args: Any, **kwargs: Any) -> Any:
    return await callee(*args, **kwargs)


def like_coroutine_function(function: Callable[..., Any], wrapper: Callable[..., Any]) -> Callable[..., Any]:
    """Return a wrapper that refuses wrong arguments at once, and whose coroutine has the name of the function's."""

    def call(*arguments: Any, **options: Any) -> Any:
        __tracebackhide__ = True
        original = function(*arguments, **options)  # this runs none of its code
        original.close()
        coroutine = wrapper(*arguments, **options)
        coroutine.__name__ = original.__name__
        coroutine.__qualname__ = original.__qualname__
        return coroutine

    return call
