"""``fencepost bench FILE...``: compares how long the operations of several files take on a real disk.

Each file is measured in a process of its own. The files take short turns with the same calls, so that a change in the
load of the machine affects all of them alike.
"""

import multiprocessing
import signal
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import BrokenExecutor, ProcessPoolExecutor
from statistics import median

from fencepost.cli.in_process import guarded
from fencepost.cli.measurement import TURN_S, Measurement, measure_turn
from fencepost.cli.options import BenchOptions
from fencepost.errors import ConfigError

DURABLE_PRAGMAS = {"journal_mode": "DELETE", "synchronous": "EXTRA"}
"""What ``--durable`` enforces: with these, SQLite keeps every commit through a power loss."""

JOB_OPERATIONS = ("ack", "claim", "put")
"""What a queue does for one job. A file that has them all gets an extra row with their sum."""

LABEL_WIDTH = 22
COLUMN_WIDTH = 20


def run(options: BenchOptions) -> int:
    pragmas = DURABLE_PRAGMAS if options.durable else {}
    with guarded(options.policy):
        measurements = _measure_in_turns(options, pragmas)
        print(_format_row("microseconds, median", [file.stem for file in options.files]))
        for row in _timing_rows(measurements):
            print(row)
        for name in pragmas:
            values = [measurement.requested_pragmas.get(name, "-") for measurement in measurements]
            print(_format_row(f"sets {name}", values))
    return 0


def _measure_in_turns(options: BenchOptions, pragmas: dict[str, str]) -> list[Measurement]:
    processes = [_start_process() for _ in options.files]
    totals = [Measurement() for _ in options.files]
    turns = max(1, round(options.seconds / TURN_S))
    try:
        for turn in range(turns):
            for file, process, total in zip(options.files, processes, totals, strict=True):
                future = process.submit(measure_turn, file, options.directory, pragmas, options.policy, seed=turn)
                total.extend(future.result())
            if sys.stdout.isatty():
                print(f"\r{turn * TURN_S:.0f} of {options.seconds:g} s", end="\r", flush=True)
    except BrokenExecutor:
        raise ConfigError("a file ends its process") from None
    finally:
        for process in processes:
            process.shutdown(cancel_futures=True)
    return totals


def _start_process() -> ProcessPoolExecutor:
    """Return a fresh interpreter. It ignores Ctrl-C, so that it finishes its turn and removes its files."""
    return ProcessPoolExecutor(
        max_workers=1,
        mp_context=multiprocessing.get_context("spawn"),
        initializer=signal.signal,
        initargs=(signal.SIGINT, signal.SIG_IGN),
    )


def _timing_rows(measurements: Sequence[Measurement]) -> Iterator[str]:
    """Yield a row for each operation of the first file, which is the baseline for the others."""
    baseline, *others = measurements
    rows: dict[str, Sequence[str]] = {operation: [operation] for operation in baseline.microseconds}
    if all(operation in baseline.microseconds for operation in JOB_OPERATIONS):
        rows["a whole job"] = JOB_OPERATIONS

    for label, operations in rows.items():
        baseline_time = _sum_of_medians(baseline, operations)
        cells = [f"{baseline_time:.0f}"]
        for measurement in others:
            time = _sum_of_medians(measurement, operations)
            cells.append(f"{time:.0f} ({time / baseline_time:.2f})" if time and baseline_time else "-")
        calls = len(baseline.microseconds[operations[0]])
        yield _format_row(f"{label:<12}{calls:>6} x  ", cells)


def _sum_of_medians(measurement: Measurement, operations: Sequence[str]) -> float | None:
    """Return the time for one call of each operation, or None if the file lacks one of them."""
    if any(operation not in measurement.microseconds for operation in operations):
        return None
    return sum(median(measurement.microseconds[operation]) for operation in operations)


def _format_row(label: str, cells: Sequence[str]) -> str:
    return label.ljust(LABEL_WIDTH) + "".join(cell.rjust(COLUMN_WIDTH) for cell in cells)
