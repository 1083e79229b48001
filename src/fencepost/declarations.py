"""Decorators with which a check file tells Fencepost what it cannot infer.

They are imported, and not options with a fixed name, because an existing check file may use any name for itself.
They only mark a function, so reproducers leave them out.
"""

from collections.abc import Callable
from typing import TypeVar

FunctionT = TypeVar("FunctionT", bound=Callable[..., object])

_BUSY_RESULTS = "__fencepost_busy__"


def busy(*results: object) -> Callable[[FunctionT], FunctionT]:
    """Declare the results, or the exception classes, by which an operation says "busy, nothing done".

    The operation may then return one of these results whenever another client is active, if it changes nothing::

        @fencepost.busy(False)
        def try_acquire(limiter):
            return limiter.try_acquire("api", blocking=False)
    """
    if not results or any(callable(result) and not is_exception_class(result) for result in results):
        raise TypeError("busy() takes the results or exception classes that mean busy, as in @fencepost.busy(False)")

    def declare(function: FunctionT) -> FunctionT:
        setattr(function, _BUSY_RESULTS, (*busy_results(function), *results))
        return function

    return declare


def busy_results(function: object) -> tuple[object, ...]:
    """Return what ``busy`` has declared for a function."""
    return getattr(function, _BUSY_RESULTS, ())


def is_exception_class(value: object) -> bool:
    return isinstance(value, type) and issubclass(value, BaseException)
