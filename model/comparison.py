"""Compares what a program has done with what its model predicts. The stateful tests and chaos all compare here."""

from collections.abc import Iterator, Mapping
from enum import Enum
from itertools import chain, islice, zip_longest
from typing import Any

from . import client, worker
from .arguments import History
from .calls import REOPEN, Call, literal
from .tables import State
from .transitions import Transition

MAX_ROWS_SHOWN = 4


class Mismatch(AssertionError):
    """A program differs from its model. The first line says where, and any others show the rows."""


class Model:
    """A reference model in the course of a sequence of calls."""

    def __init__(self, state: State) -> None:
        self.history = History(state)
        self.calls: list[Call] = []
        self.steps: list[Transition] = []
        """What each call has done. A ``REOPEN`` does nothing, and has no step."""
        self._judged = 0

    @property
    def rows(self) -> State:
        return self.history.state

    def run(self, call: Call) -> object:
        """Make a call, and return the result that the program must give."""
        self.calls.append(call)
        if call is REOPEN:
            return None
        step = Transition(self.history, call)
        self.steps.append(step)
        self.history = step.next_history()
        return step.result

    def unjudged_steps(self) -> list[Transition]:
        """Return the steps since this method was last called."""
        steps = self.steps[self._judged :]
        self._judged = len(self.steps)
        return steps

    def check(self, call: Call, result: object, rows: State) -> None:
        """Make a call that the program has just made, and compare the program's result and rows."""
        expected = self.run(call)
        if difference := _difference(result, expected, f"{call.operation}()"):
            raise _mismatch(difference, rows, self.rows)
        assert_same(rows, self.rows, "rows")


def assert_same(actual: object, expected: object, name: str) -> None:
    """Assert that two values are equal and have the same types (1 is not True). Name the first part that differs."""
    if difference := _difference(actual, expected, name):
        raise _mismatch(difference, actual, expected)


def _difference(actual: Any, expected: Any, name: str) -> str | None:
    is_state = isinstance(expected, worker.State | client.State)
    if is_state and actual == expected and _types_in(actual) == _types_in(expected):
        return None  # a shortcut, since the rows are compared after every call
    if isinstance(actual, tuple) and isinstance(expected, tuple) and len(actual) != len(expected):
        return f"{name} has a length of {len(actual)}, expected {len(expected)}"
    for part, key in _parts(actual, expected):
        if difference := _difference(actual[key], expected[key], f"{name}{part}"):
            return difference
    if type(actual) is type(expected) and actual == expected:
        return None
    # A member of a model's ``Error`` stands for an exception.
    outcome = f"raises {actual.value}" if isinstance(actual, Enum) else f"is {literal(actual)}"
    return f"{name} {outcome}, expected {expected.value if isinstance(expected, Enum) else literal(expected)}"


def _types_in(state: State) -> list[type]:
    return list(map(type, chain.from_iterable(chain.from_iterable(state))))


def _parts(actual: Any, expected: Any) -> list[tuple[str, Any]]:
    """Return how to write each part of two containers of the same shape, and its key."""
    if isinstance(actual, dict) and isinstance(expected, dict) and actual.keys() == expected.keys():
        return [(f"[{literal(key)}]", key) for key in expected]
    if isinstance(actual, tuple | list) and isinstance(expected, tuple | list) and len(actual) == len(expected):
        fields = getattr(expected, "_fields", None)
        return [(f".{fields[index]}" if fields else f"[{index}]", index) for index in range(len(expected))]
    return []


def _mismatch(difference: str, actual: object, expected: object) -> Mismatch:
    lines = [difference]
    if isinstance(expected, worker.State | client.State) and type(actual) is type(expected):
        rows = different_rows({"the model expects": expected, "SQLite has": actual})
        lines += rows or ["SQLite has the rows that the model expects"]
    return Mismatch("\n".join(lines))


def different_rows(states: Mapping[str, State]) -> list[str]:
    """Return a pair of lines for each of the first rows in which two states differ. The keys label the two."""
    width = max(map(len, states)) + 1
    first_label, second_label = (f"{label}:".ljust(width) for label in states)
    pairs = _different_pairs(*states.values())
    lines = []
    for first, second in islice(pairs, MAX_ROWS_SHOWN):
        lines += [f"{first_label} {_contrast(first, second)}", f"{second_label} {_contrast(second, first)}"]
    if others := sum(1 for _ in pairs):
        lines.append(f"and {others:,} more")
    return lines


def _different_pairs(one: State, other: State) -> Iterator[tuple[Any, Any]]:
    for tables in zip(one, other, strict=True):
        yield from ((first, second) for first, second in zip_longest(*tables) if first != second)


def _contrast(row: Any, other: Any) -> str:
    """Show the keys of a row, and the columns in which it differs from another."""
    if row is None:
        return "no such row"
    if other is None:
        return str(row)
    names = [name for name in row._fields if name in ("seq", "id") or getattr(row, name) != getattr(other, name)]
    columns = [f"{name}={literal(getattr(row, name))}" for name in names]
    if len(names) < len(row):
        columns.append("...")
    return f"{type(row).__name__}({', '.join(columns)})"
