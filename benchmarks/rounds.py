"""Repeats measurements in turns, and shows the progress."""

import contextlib
import shutil
import sys
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass

from benchmarks.errors import BenchmarkError

Cell = tuple[str, str]
"""The row and the column that a measurement belongs to."""

ERASE_LINE = "\r\x1b[K"


@dataclass(frozen=True)
class Rounds:
    part: str
    count: int

    def run[ResultT](self, measurements: Mapping[Cell, Callable[[], ResultT]]) -> dict[Cell, list[ResultT]]:
        """Call each measurement once in each round, so that a change in the machine's load affects them all.

        Every other round runs backward, so that no measurement always follows the same one.
        """
        results: dict[Cell, list[ResultT]] = {cell: [] for cell in measurements}
        order = list(measurements)
        for number in range(1, self.count + 1):
            heading = f"{self.part}: round {number} of {self.count}"
            if not sys.stderr.isatty():
                print(heading, file=sys.stderr, flush=True)
            for position, cell in enumerate(order, start=1):
                label = ", ".join(cell)
                try:
                    with _status_line(f"{heading}, run {position} of {len(order)}: {label}"):
                        results[cell].append(measurements[cell]())
                except BenchmarkError as error:
                    raise BenchmarkError(f"{label}: {error}") from None
            order.reverse()
        return results


@contextlib.contextmanager
def _status_line(text: str) -> Iterator[None]:
    """Show a line in the terminal, if there is one. It is not animated, which would take time from the measurement."""
    if not sys.stderr.isatty():
        yield
        return
    print(text[: shutil.get_terminal_size().columns - 1], end="", file=sys.stderr, flush=True)
    try:
        yield
    finally:
        print(ERASE_LINE, end="", file=sys.stderr, flush=True)
