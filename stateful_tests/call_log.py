"""Records the latest calls that a test makes to a program, so that any failure can be shown with its calls."""

import inspect
import sqlite3
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import wraps
from pathlib import Path
from types import ModuleType
from typing import Any
from unittest.mock import Mock

from stateful_tests.watchdog import WATCHDOG, Hang

MAX_LINES = 10
MAX_VALUE_WIDTH = 160


@dataclass
class _Line:
    """Holds only text, because some tests check that nothing keeps a connection alive."""

    source: str
    outcome: str = ""

    def __str__(self) -> str:
        return f"{self.source}  # {self.outcome}" if self.outcome else self.source


class CallLog:
    """The calls of the running test, and comments on what else the test has done."""

    def __init__(self) -> None:
        self._lines: deque[_Line] = deque(maxlen=MAX_LINES + 1)
        self._depth = 0

    def lines(self) -> list[str]:
        lines = list(map(str, self._lines))
        return lines if len(lines) <= MAX_LINES else ["...", *lines[1:]]

    def start_over(self) -> None:
        """Forget the calls so far, unless one of them is still running."""
        if self._depth == 0:
            self._lines.clear()

    def comment(self, text: str) -> None:
        self._add(f"# {text}")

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
                return _returning(function(*arguments, **keywords), line)

        async def call_async(*arguments: object, **keywords: object) -> object:
            with self._recording(name, arguments, keywords) as line:
                return _returning(await function(*arguments, **keywords), line)

        return wraps(function, updated=())(call_async if inspect.iscoroutinefunction(function) else call)

    @contextmanager
    def _recording(self, name: str, arguments: tuple[object, ...], keywords: dict[str, object]) -> Iterator[_Line]:
        sources = [*map(shown, arguments), *(f"{key}={shown(value)}" for key, value in keywords.items())]
        line = self._add(f"{name}({', '.join(sources)})")
        self._depth += 1
        try:
            with WATCHDOG.watching(name, arguments[0] if arguments else keywords.get("con")):
                yield line
        except BaseException as error:
            line.outcome = "hangs" if isinstance(error, Hang) else f"raises {shown(error)}"
            raise
        finally:
            self._depth -= 1

    def _add(self, text: str) -> _Line:
        self._lines.append(_Line("    " * self._depth + text))
        return self._lines[-1]


def _returning(result: object, line: _Line) -> object:
    if isinstance(result, sqlite3.Connection):
        call = line.source.lstrip()
        line.source = line.source.replace(call, f"con = {call}")
    else:
        line.outcome = f"returns {shown(result)}"
    return result


def shown(value: object) -> str:
    """Return a value as a reader would write it, without temporary paths or addresses."""
    if isinstance(value, sqlite3.Connection):
        return "con"
    if isinstance(value, str | Path) and str(value).startswith("/"):
        return "path"
    if inspect.isroutine(value) or isinstance(value, Mock):
        return "callback"
    text = repr(value)
    return text if len(text) <= MAX_VALUE_WIDTH else f"{text[:MAX_VALUE_WIDTH]}..."


CALL_LOG = CallLog()
