"""Records the latest calls that a test makes to a program, so that any failure can be shown with its calls."""

import inspect
import sqlite3
import tempfile
import traceback
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import wraps
from pathlib import Path
from types import ModuleType
from typing import Any
from unittest.mock import Mock

import pytest

from chaos.process import Failure
from model.calls import literal
from stateful_tests.execution.files import RAM_DISK
from stateful_tests.execution.watchdog import WATCHDOG, Hang

MAX_LINES = 1000
MAX_VALUE_WIDTH = 160


@dataclass
class Line:
    """Holds only text, because some tests check that nothing keeps a connection alive."""

    source: str
    outcome: str = ""

    def __str__(self) -> str:
        return f"{self.source}  # {self.outcome}" if self.outcome else self.source

    def returning(self, result: object) -> object:
        """Note the result of the call, and pass it on."""
        if isinstance(result, sqlite3.Connection):
            call = self.source.lstrip()
            self.source = self.source.replace(call, f"con = {call}")
        else:
            self.outcome = f"returns {shown(result)}"
        return result


class CallLog:
    """The calls of the running test, and comments on what else the test has done."""

    def __init__(self) -> None:
        self._lines: deque[Line] = deque(maxlen=MAX_LINES)
        self._depth = 0

    def lines(self) -> list[str]:
        return list(map(str, self._lines))

    def start_over(self) -> None:
        """Forget the calls so far, unless one of them is still running."""
        if self._depth == 0:
            self._lines.clear()

    def add(self, source: str) -> Line:
        self._lines.append(Line("    " * self._depth + source))
        return self._lines[-1]

    def comment(self, text: str) -> None:
        self.add(f"# {text}")

    @contextmanager
    def summarizing(self, source: str) -> Iterator[Line]:
        """Show one line in place of the calls of a block, whose arguments may differ in each run, as a port does."""
        line = self.add(source)
        lines, self._lines = self._lines, deque()
        try:
            yield line
        finally:
            self._lines = lines

    def attach(self, module: ModuleType) -> ModuleType:
        """Return a copy of a program whose functions are recorded and watched, except when they call each other."""
        copy = ModuleType(module.__name__)
        for name, value in vars(module).items():
            is_function = callable(value) and not isinstance(value, type) and not name.startswith("_")
            setattr(copy, name, self._recorded(name, value) if is_function else value)
        return copy

    def _recorded(self, name: str, function: Callable[..., Any]) -> Callable[..., Any]:
        def call(*arguments: object, **keywords: object) -> object:
            with self._recording(name, arguments, keywords) as line:
                return line.returning(function(*arguments, **keywords))

        async def call_async(*arguments: object, **keywords: object) -> object:
            with self._recording(name, arguments, keywords) as line:
                return line.returning(await function(*arguments, **keywords))

        return wraps(function, updated=())(call_async if inspect.iscoroutinefunction(function) else call)

    @contextmanager
    def _recording(self, name: str, arguments: tuple[object, ...], keywords: dict[str, object]) -> Iterator[Line]:
        sources = [*map(shown, arguments), *(f"{key}={shown(value)}" for key, value in keywords.items())]
        line = self.add(f"{name}({', '.join(sources)})")
        self._depth += 1
        try:
            with WATCHDOG.watching(name, arguments[0] if arguments else keywords.get("con")):
                yield line
        except BaseException as error:
            line.outcome = "hangs" if isinstance(error, Hang) else f"raises {shown(error)}"
            raise
        finally:
            self._depth -= 1


def shown(value: object) -> str:
    """Return a value as a reader would write it, without temporary paths or addresses."""
    if isinstance(value, sqlite3.Connection):
        return "con"
    if isinstance(value, str | Path) and str(value).startswith((RAM_DISK, tempfile.gettempdir())):
        return "path"
    if inspect.isroutine(value) or isinstance(value, Mock):
        return "callback"
    text = literal(value)
    return text if len(text) <= MAX_VALUE_WIDTH else f"{text[:MAX_VALUE_WIDTH]}..."


def describe(error: BaseException) -> str:
    """Return the message of a failed check, or else the exception and its origin."""
    if isinstance(error, AssertionError | Failure | pytest.fail.Exception) and str(error):
        return str(error)
    origin = traceback.extract_tb(error.__traceback__)[-1]
    where = f"{type(error).__name__} at {Path(origin.filename).name}:{origin.lineno}"
    return f"{where}: {error}" if str(error) else where


CALL_LOG = CallLog()
