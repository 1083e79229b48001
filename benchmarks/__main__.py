"""The command line: run the selected parts, and print a table for each."""

import argparse
import shlex
import signal
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from benchmarks import machine
from benchmarks.errors import BenchmarkError
from benchmarks.parts import first_finding, overhead, postgres_queues, schedules, sqlite_queues
from benchmarks.rounds import Rounds
from benchmarks.tables import Table
from fencepost.base.errors import ConfigError
from fencepost.base.text import counted, printable_lines

EXIT_MEASURED = 0
EXIT_FAILED = 1
EXIT_INTERRUPTED = 128 + signal.SIGINT  # as shells report it

DESCRIPTION = """
Measure Fencepost and the bundled queues, and compare them with their peers. Exit status: 0 if all parts were measured,
1 if a measurement failed or had an incorrect result, and 2 for invalid input.
"""


@dataclass(frozen=True)
class Part:
    measure: Callable[[Rounds, argparse.Namespace], Table]
    packages: tuple[str, ...]
    """The distributions that must be installed. Their versions are printed."""


PARTS = {
    "schedules": Part(lambda rounds, _: schedules.measure(rounds), ("frontrun", "psycopg")),
    "overhead": Part(lambda rounds, options: overhead.measure(rounds, options.project, options.pytest), ()),
    "first-finding": Part(lambda rounds, _: first_finding.measure(rounds), ("django", "pytest", "pytest-django")),
    "sqlite-queues": Part(lambda rounds, _: sqlite_queues.measure(rounds), ("huey", "litequeue", "persist-queue")),
    "postgres-queues": Part(lambda rounds, _: postgres_queues.measure(rounds), ("procrastinate", "psycopg")),
}


def main(argv: list[str] | None = None) -> int:
    """Run the command, and return its exit status."""
    options = parse_options(argv)
    started = time.monotonic()
    method = f"the median of {options.rounds} interleaved runs ± half their range" if options.rounds > 1 else "one run"
    print(*machine.describe(), f"figures:  {method}, each in a new process", sep="\n", flush=True)
    outcomes = [run_and_print(name, options) for name in options.parts]
    print(
        f"\n{outcomes.count(True)} of {counted(len(outcomes), 'part')} measured in {time.monotonic() - started:.0f} s"
    )
    return EXIT_MEASURED if all(outcomes) else EXIT_FAILED


def parse_options(argv: list[str] | None) -> argparse.Namespace:
    """Parse and validate the command line."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks", description=DESCRIPTION)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"any of {', '.join(PARTS)} (default: all)")
    parser.add_argument(
        "--rounds", type=int, default=3, metavar="N", help="number of runs for each figure (default: %(default)s)"
    )
    parser.add_argument("--project", type=Path, metavar="DIR", help="measure the overhead on the tests in DIR")
    parser.add_argument(
        "--pytest",
        type=shlex.split,
        metavar="COMMAND",
        help="the command that runs those tests from DIR, such as '.venv/bin/pytest tests'",
    )
    options = parser.parse_intermixed_args(argv)
    options.parts = list(dict.fromkeys(options.parts or PARTS))
    for name in options.parts:
        if name not in PARTS:
            parser.error(f"unknown part {name!r}; choose from {', '.join(PARTS)}")
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if bool(options.project) != bool(options.pytest):
        parser.error("--project and --pytest must be given together")
    if options.project and "overhead" not in options.parts:
        parser.error("--project applies only to the part 'overhead'")
    if options.project and not options.project.is_dir():
        parser.error(f"--project: no such directory: {options.project}")
    return options


def run_and_print(name: str, options: argparse.Namespace) -> bool:
    """Run a part, print its table or its error, and return whether it was measured."""
    part = PARTS[name]
    try:
        versions = [machine.package(package) for package in part.packages]
        table = part.measure(Rounds(name, options.rounds), options)
    except (BenchmarkError, ConfigError) as error:
        print(*printable_lines([f"error: {name}: {error}"]), sep="\n", file=sys.stderr)
        return False
    print(f"\n{table.render(name, versions)}", flush=True)
    return True


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # clean up as on Ctrl-C
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("interrupted", file=sys.stderr)
        sys.exit(EXIT_INTERRUPTED)
