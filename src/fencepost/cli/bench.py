"""``fencepost bench FILE...``: compares how long the operations of several files take on a real disk.

Each file is measured in a process of its own. The files alternate in short turns with the same calls, so that a change
in the load of the machine affects them equally.
"""

import multiprocessing
import os
import signal
import sys
import tempfile
from concurrent.futures import BrokenExecutor, ProcessPoolExecutor
from dataclasses import replace
from functools import partial

from fencepost.base.errors import ConfigError
from fencepost.base.host import changed_environment
from fencepost.cli.measurement import TURN_S, Measurement, measure_turn
from fencepost.cli.options import BenchOptions
from fencepost.cli.sandboxed import call_in_sandbox
from fencepost.gate.report import bench
from fencepost.gate.settings import DATABASE_VARIABLE

DURABLE_PRAGMAS = {"journal_mode": "DELETE", "synchronous": "EXTRA"}
"""What ``--durable`` enforces: with these, SQLite keeps every commit through a power loss."""


def run(options: BenchOptions) -> int:
    if not os.path.isdir(options.directory):
        raise ConfigError(f"--folder: no such directory: {options.directory}")
    measurements = measure(options)
    names = [file.stem for file in options.files]
    print(*bench.timing_table(names, [measurement.microseconds for measurement in measurements]), sep="\n")
    for name in _pragmas(options):
        print(bench.pragma_row(name, [measurement.requested_pragmas for measurement in measurements]))
    return 0


def measure(options: BenchOptions) -> list[Measurement]:
    """Return the timings of each file."""
    with (
        tempfile.TemporaryDirectory(prefix="fencepost-", dir=os.path.abspath(options.directory)) as directory,
        changed_environment({DATABASE_VARIABLE: options.database}),
    ):
        in_turns = partial(_measure_in_turns, replace(options, directory=directory))
        return call_in_sandbox(in_turns, options.policy, [directory, options.database])


def _pragmas(options: BenchOptions) -> dict[str, str]:
    return DURABLE_PRAGMAS if options.durable else {}


def _measure_in_turns(options: BenchOptions) -> list[Measurement]:
    pragmas = _pragmas(options)
    processes = [_start_process() for _ in options.files]
    totals = [Measurement() for _ in options.files]
    turns = max(1, round(options.seconds / TURN_S))
    try:
        for turn in range(turns):
            for file, process, total in zip(options.files, processes, totals, strict=True):
                future = process.submit(measure_turn, file, options.directory, pragmas, seed=turn)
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
