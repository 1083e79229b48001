"""Summarizes the runs of a measurement, and lays out the results."""

import textwrap
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from statistics import median
from typing import Self

TEXT_WIDTH = 100
INDENT = "  "
GAP = "   "


@dataclass(frozen=True)
class Figure:
    """The summary of the runs of one measurement."""

    median: float
    spread: float | None
    """Half the range of the runs, as a fraction of the median. A single run has none."""

    @classmethod
    def of(cls, runs: Iterable[float]) -> Self:
        values = list(runs)
        middle = median(values)
        if len(values) == 1:
            return cls(middle, None)
        return cls(middle, (max(values) - min(values)) / 2 / middle)

    def __str__(self) -> str:
        number = f"{self.median:,.0f}" if self.median >= 100 else f"{self.median:.2f}"
        if self.spread is None:
            return number
        return f"{number} {f'±{self.spread:.0%}':>4}"

    def ratio_to(self, other: Figure) -> str:
        return f"{self.median / other.median:.2f}"


@dataclass(frozen=True, kw_only=True)
class Table:
    title: str
    """What the figures are, with their unit."""
    heading: Sequence[str]
    rows: Sequence[Sequence[str]]
    method: str

    def render(self, part: str, versions: Sequence[str]) -> str:
        method = f"{self.method} With {', '.join(versions)}." if versions else self.method
        body = [*_aligned([self.heading, *self.rows]), "", *textwrap.wrap(method, TEXT_WIDTH, break_on_hyphens=False)]
        return f"{part}: {self.title}\n\n" + textwrap.indent("\n".join(body), INDENT)


def _aligned(rows: Sequence[Sequence[str]]) -> list[str]:
    """Align the first column to the left, and the others to the right."""
    label_width, *widths = (max(map(len, column)) for column in zip(*rows, strict=True))
    lines = []
    for label, *cells in rows:
        padded = [cell.rjust(width) for cell, width in zip(cells, widths, strict=True)]
        lines.append(GAP.join([label.ljust(label_width), *padded]).rstrip())
    return lines
