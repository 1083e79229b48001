"""Finds the functions and the code objects of a file, so that the functions can be given new code in place."""

import gc
from collections.abc import Iterator
from types import CodeType, FunctionType


def functions_of(path: str) -> list[FunctionType]:
    """Return all functions that were compiled from a file, even those that only a decorator or a router still has."""
    gc.unfreeze()  # frozen objects would not be found
    return [each for each in gc.get_objects() if type(each) is FunctionType and each.__code__.co_filename == path]


def code_within(code: CodeType) -> Iterator[CodeType]:
    """Yield the code of each function and class that this code defines, at any depth."""
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield constant
            yield from code_within(constant)
