"""The output of ``fencepost bench``."""

from collections.abc import Iterator, Mapping, Sequence
from statistics import median

JOB_OPERATIONS = ("ack", "claim", "put")
"""What a queue does for one job. A file that has them all gets an extra row with their sum."""

LABEL_WIDTH = 24
COLUMN_WIDTH = 20

Timings = Mapping[str, Sequence[float]]
"""The duration of each call in microseconds, by operation."""


def progress(elapsed_s: float, total_s: float) -> str:
    return f"{elapsed_s:.0f} of {total_s:g} s"


def timing_table(names: Sequence[str], timings: Sequence[Timings]) -> Iterator[str]:
    """Yield a heading, and a row for each operation of the first file, which is the baseline for the others."""
    yield _format_row("median microseconds", names)
    baseline, *others = timings
    rows: dict[str, Sequence[str]] = {operation: [operation] for operation in baseline}
    if all(operation in baseline for operation in JOB_OPERATIONS):
        rows["one job"] = JOB_OPERATIONS

    for label, operations in rows.items():
        baseline_time = _sum_of_medians(baseline, operations)
        cells = [f"{baseline_time:.0f}"]
        for other in others:
            time = _sum_of_medians(other, operations)
            cells.append(f"{time:.0f} ({time / baseline_time:.2f})" if time and baseline_time else "-")
        calls = len(baseline[operations[0]])
        yield _format_row(f"{label} (n={calls:,})", cells)


def pragma_row(name: str, requested_pragmas: Sequence[Mapping[str, str]]) -> str:
    """Return the row that shows which value each file tried to set for a pragma."""
    return _format_row(f"requested {name}", [pragmas.get(name, "-") for pragmas in requested_pragmas])


def _sum_of_medians(timings: Timings, operations: Sequence[str]) -> float | None:
    """Return the time for one call of each operation, or None if the file lacks one of them."""
    if any(operation not in timings for operation in operations):
        return None
    return sum(median(timings[operation]) for operation in operations)


def _format_row(label: str, cells: Sequence[str]) -> str:
    return label.ljust(LABEL_WIDTH) + "".join(cell.rjust(COLUMN_WIDTH) for cell in cells)
