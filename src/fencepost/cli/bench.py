"""``fencepost bench FILE...``: compares how long the operations of several files take on a real disk.

Each file is measured in a process of its own. The files alternate in short turns with the same calls, so that a change
in the load of the machine affects them equally.
"""

import multiprocessing
import os
import signal
import sys
from concurrent.futures import BrokenExecutor, ProcessPoolExecutor

from fencepost.base.errors import ConfigError
from fencepost.base.host import changed_environment
from fencepost.cli.in_process import guarded
from fencepost.cli.measurement import TURN_S, Measurement, measure_turn
from fencepost.cli.options import BenchOptions
from fencepost.gate.report import bench
from fencepost.gate.settings import DATABASE_VARIABLE

DURABLE_PRAGMAS = {"journal_mode": "DELETE", "synchronous": "EXTRA"}
"""What ``--durable`` enforces: with these, SQLite keeps every commit through a power loss."""


def run(options: BenchOptions) -> int:
    if not os.path.isdir(options.directory):
        raise ConfigError(f"--folder: no such directory: {options.directory}")
    pragmas = DURABLE_PRAGMAS if options.durable else {}
    with guarded(options.policy), changed_environment({DATABASE_VARIABLE: options.database}):
        measurements = _measure_in_turns(options, pragmas)
        names = [file.stem for file in options.files]
        print(*bench.timing_table(names, [measurement.microseconds for measurement in measurements]), sep="\n")
        for name in pragmas:
            print(bench.pragma_row(name, [measurement.requested_pragmas for measurement in measurements]))
    return 0


def _measure_in_turns(options: BenchOptions, pragmas: dict[str, str]) -> list[Measurement]:
    processes = [_start_process() for _ in options.files]
    totals = [Measurement() for _ in options.files]
    turns = max(1, round(options.seconds / TURN_S))
    try:
        for turn in range(turns):
            for file, process, total in zip(options.files, processes, totals, strict=True):
                future = process.submit(measure_turn, file, options.directory, pragmas, options.policy, seed=turn)
                try:
                    total.extend(future.result())
                except BrokenExecutor:
                    raise ConfigError(f"{file}: the process exited unexpectedly during the benchmark") from None
            if sys.stdout.isatty():
                print("\r" + bench.progress(turn * TURN_S, options.seconds), end="\r", flush=True)
    finally:
        for process in processes:
            process.shutdown(cancel_futures=True)
    return totals


def _start_process() -> ProcessPoolExecutor:
    """Return an executor with one new process, which ignores Ctrl-C so as to finish its turn and remove its files."""
    return ProcessPoolExecutor(
        max_workers=1,
        mp_context=multiprocessing.get_context("spawn"),
        initializer=signal.signal,
        initargs=(signal.SIGINT, signal.SIG_IGN),
    )
