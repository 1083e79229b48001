"""The calls that made a comparison fail, as plain Python. Hypothesis itself shows only rules and drawn values."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import zip_longest

from chaos.targets import REOPEN, Call, State, Target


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
        calls = [f"    {line}" for line in self._calls()]
        return "\n".join([self.problem, "", *calls, "", *self._different_rows()]).rstrip()

    def _calls(self) -> Iterator[str]:
        opening = f"con = {self.target.opener}(path)"
        yield opening
        if self.has_initial_rows:
            yield from (f"# the file has {row}" for table in self.initial for row in table)
        for step in self.steps:
            if step.call is REOPEN:
                yield from ("con.close()", opening)
            elif step.call.killed_at:
                yield from (f"{step.source}  # SIGKILL at {step.call.killed_at}", opening)
            else:
                yield step.source

    def _different_rows(self) -> Iterator[str]:
        if self.actual is None:
            return
        if self.actual == self.expected:
            yield "  SQLite has the rows that the model expects"
        for expected_table, actual_table in zip(self.expected, self.actual, strict=True):
            for expected, actual in zip_longest(expected_table, actual_table):
                if expected != actual:
                    yield f"  the model expects: {_contrast(expected, actual)}"
                    yield f"  SQLite has:        {_contrast(actual, expected)}"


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
