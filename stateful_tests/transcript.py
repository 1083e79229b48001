"""The calls that made a comparison fail, as plain Python. Hypothesis itself shows only rules and drawn values."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from itertools import zip_longest

from chaos.targets import Target
from model.calls import REOPEN, Call
from model.tables import State

MAX_ROWS = 6


@dataclass(frozen=True)
class Step:
    """A call of the model, the source of the real call that was made for it, and the result that it must have."""

    call: Call
    source: str
    expected: object

    @property
    def function(self) -> str:
        return self.source.partition("(")[0]


@dataclass(frozen=True)
class Transcript:
    """A sequence of calls, after the last of which a program and its model disagree."""

    target: type[Target]
    initial: State
    steps: Sequence[Step]
    problem: str
    expected: State
    actual: State | None
    """The committed rows, or None if they cannot be read."""

    @property
    def has_initial_rows(self) -> bool:
        """Whether rows were written into the new database before the first call."""
        return self.initial != self.target.model.State()

    def __str__(self) -> str:
        initial_rows = rows_in_file(self.initial) if self.has_initial_rows else []
        opening, *calls = call_lines(self.target, self.steps)
        lines = [f"    {line}" for line in [opening, *(f"# {row}" for row in initial_rows), *calls]]
        return "\n".join([self.problem, "", *lines, "", *self._expectation()]).rstrip()

    def _expectation(self) -> Iterator[str]:
        if self.actual == self.expected:
            yield "  SQLite has the rows that the model expects"
        elif self.actual is not None:
            yield from different_rows({"the model expects": self.expected, "SQLite has": self.actual})
        elif self.steps:
            result = self.steps[-1].expected
            outcome = f"raise {result.value}" if isinstance(result, Enum) else f"return {result!r}"
            yield f"  the model expects the last call to {outcome}"


def call_lines(target: type[Target], steps: Sequence[Step]) -> Iterator[str]:
    opening = f"con = {target.opener}(path)"
    yield opening
    for step in steps:
        if step.call is REOPEN:
            yield from ("con.close()", opening)
        elif step.call.killed_at:
            yield from (f"{step.source}  # SIGKILL at {step.call.killed_at}", opening)
        elif step.call.made_at is not None:
            yield f"{step.source}  # at {step.call.made_at} ms"
        else:
            yield step.source


def rows_in_file(state: State) -> list[str]:
    rows = [row for table in state for row in table]
    return [f"the file has {len(rows):,} rows"] if len(rows) > MAX_ROWS else [f"the file has {row}" for row in rows]


def different_rows(states: Mapping[str, State]) -> Iterator[str]:
    """Yield a pair of lines for each row in which two states differ. The keys label the two."""
    width = max(map(len, states)) + 1
    first_label, second_label = (f"{label}:".ljust(width) for label in states)
    for tables in zip(*states.values(), strict=True):
        for first, second in zip_longest(*tables):
            if first != second:
                yield f"  {first_label} {_contrast(first, second)}"
                yield f"  {second_label} {_contrast(second, first)}"


def _contrast(row: tuple | None, other: tuple | None) -> str:
    """Show the keys of a row, and the columns in which it differs from another."""
    if row is None:
        return "no such row"
    if other is None:
        return str(row)
    names = [name for name in row._fields if name in ("seq", "id") or getattr(row, name) != getattr(other, name)]
    columns = [f"{name}={getattr(row, name)!r}" for name in names]
    if len(names) < len(row):
        columns.append("...")
    return f"{type(row).__name__}({', '.join(columns)})"
