"""Shared by all tests here: settings, a directory for the database, and callbacks."""

import math
import os
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from unittest.mock import Mock

import psutil
from hypothesis import Phase, settings

from model.comparison import assert_same as assert_same  # noqa: PLC0414 - kept regression tests import it from here

RAM_DISK = "/dev/shm"  # noqa: S108 - only the parent of a private temporary directory


@dataclass
class Effort:
    """The value of ``--effort``. ``conftest.py`` sets it before the tests are imported."""

    factor: float = 1

    def scale(self, count: int) -> int:
        return math.ceil(count * self.factor)


EFFORT = Effort()


def examples(count: int) -> settings:
    """Return the settings for a test that draws this many examples at an effort of 1."""
    return settings(
        max_examples=EFFORT.scale(count),
        derandomize=False,  # the default in CI is True, which ignores --hypothesis-seed
        print_blob=True,
        phases=set(settings().phases) - {Phase.explain},  # it takes longer than all other phases together
        report_multiple_bugs=False,
    )


def temporary_directory() -> tempfile.TemporaryDirectory[str]:
    """Create a directory, in memory if possible: on a disk, the tests would mostly wait for fsync."""
    parent = RAM_DISK if os.access(RAM_DISK, os.W_OK) else None
    return tempfile.TemporaryDirectory(prefix="stateful-", dir=parent)


class Cancelled(BaseException):
    """Like KeyboardInterrupt, this is not caught by ``except Exception``."""


class Bare:
    """A callback that is no function: it has no name, takes no keywords, and is falsy."""

    def __init__(self, result: object = None) -> None:
        self.result = result
        self.arguments: list[object] = []

    def __call__(self, *arguments: object) -> object:
        self.arguments += arguments
        return self.result

    def __bool__(self) -> bool:
        return False

    def __repr__(self) -> str:
        return "falsy_callback"


class Returning:
    """A callback that returns each of these values in turn, or raises it if it is an exception."""

    def __init__(self, *results: object) -> None:
        self.results = results
        self.mock = Mock(side_effect=results)

    def __call__(self, *arguments: object) -> object:
        return self.mock(*arguments)

    def __repr__(self) -> str:
        return f"Returning({', '.join(map(_source_of, self.results))})"


def _source_of(value: object) -> str:
    if not isinstance(value, type):
        return repr(value)
    return value.__name__ if value.__module__ == "builtins" else f"worker.{value.__name__}"


def result_of(call: Callable[[], object], errors: type[Enum]) -> object:
    """Return what the call returns, or the member of ``errors`` that names the exception it raises."""
    try:
        return call()
    except Exception as exception:
        by_name = {error.value: error for error in errors}
        for cls in type(exception).__mro__:
            if cls.__name__ in by_name:
                return by_name[cls.__name__]
        raise


def count_descriptors(path: Path) -> int:
    """Return how often this process has the file open. Each connection to a database counts once."""
    return len([file for file in psutil.Process().open_files() if Path(file.path) == path.resolve()])
