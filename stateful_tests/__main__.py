"""``python -m stateful_tests``: runs the whole harness with one seed. It is the first step of ``tox run -e gate``.

The first failure is shown in full as soon as it is known, and each later one gets a line. The rest goes to a log.
"""

import argparse
import contextlib
import os
import random
import signal
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from chaos.__main__ import EXIT_BAD_INPUT, EXIT_FAILED, EXIT_INTERRUPTED, EXIT_PASSED
from chaos.runner import DEFAULT_RESULTS
from chaos.targets import selected_targets
from stateful_tests.parts import EFFORT_OPTION, WIDEN_OPTION, Failure, Harness, Part

LOG_NAME = "gate.log"
STDERR = 2

# With these, the whole output has at most about 60 lines.
MAX_DETAILS = 26
MAX_OTHERS = 8
MAX_WIDTH = 200
NAME_WIDTH = 16

DESCRIPTION = """
Compare worker.py and client.py with their models: run the kept regression tests, the model check, the state machines,
the chaos experiments and the properties. Exit status: 0 if all pass, 1 if any fails, and 2 for invalid input.
"""


def escaped(line: str) -> str:
    """Escape control characters. A report quotes the code under test, which must not control the terminal."""
    return "".join(character if character.isprintable() else ascii(character)[1:-1] for character in line)


def main(argv: list[str] | None = None) -> int:
    """Run the command, and return its exit status."""
    return EXIT_FAILED if run_command(argv, escaped).failures else EXIT_PASSED


def run_command(argv: list[str] | None, printable: Callable[[str], str]) -> Report:
    """Run the harness. Each line of the report passes through ``printable``."""
    options = parse_options(argv)
    print(f"seed {options.seed} (--seed {options.seed} repeats this run)", flush=True)
    report = Report(printable)
    harness = Harness(
        targets=selected_targets(options.worker, options.client),
        seed=options.seed,
        strict=options.strict,
        exit_first=options.exit_first,
        jobs=options.jobs,
        results=options.results,
        widen=options.widen,
        effort=options.effort,
        listener=report,
    )
    options.results.mkdir(parents=True, exist_ok=True)
    log_file = options.results / LOG_NAME
    try:
        with output_to(log_file):
            run(harness, report)
    finally:  # also after Ctrl-C
        report.print_summary(log_file)
    return report


@contextlib.contextmanager
def output_to(file: Path) -> Iterator[None]:
    """Send what is printed to a file, and also the errors of child processes, such as the stack of a hung test."""
    with file.open("w", buffering=1, encoding="utf-8", errors="backslashreplace") as log:
        terminal = os.dup(STDERR)
        os.dup2(log.fileno(), STDERR)
        try:
            with contextlib.redirect_stdout(log), contextlib.redirect_stderr(log):
                yield
        finally:
            os.dup2(terminal, STDERR)
            os.close(terminal)


def run(harness: Harness, report: Report) -> None:
    for failure in harness.untestable_files():
        report.add(failure)
    if report.failures:
        return
    for part in harness.parts():
        report.run_part(part)
        if report.reason_to_stop or (report.failures and harness.exit_first):
            return


def parse_options(argv: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m stateful_tests", description=DESCRIPTION)
    add = parser.add_argument
    add("--worker", type=Path, metavar="PATH", help="lease queue solution to test")
    add("--client", type=Path, metavar="PATH", help="event receiver solution to test")
    add("--seed", type=int, default=random.randrange(1_000_000), metavar="N", help="random seed (default: a new one)")
    add("--strict", action="store_true", help="check the `should` clauses in any solution, as in the shipped ones")
    add("--effort", **EFFORT_OPTION)
    add("--widen", **WIDEN_OPTION)
    add("-x", dest="exit_first", action="store_true", help="stop at the first failure")
    add("-n", dest="jobs", type=int, default=os.cpu_count() or 1, metavar="N", help="processes (default: one per CPU)")
    add("--results", type=Path, default=DEFAULT_RESULTS, metavar="DIR", help="for the log (default: %(default)s)")
    options = parser.parse_args(argv)
    for file in (options.worker, options.client):
        if file is not None and not file.is_file():
            parser.error(f"{file} is not a file")
    return options


class Report:
    """Prints a row for each part of the harness, what each has covered, and the failures."""

    def __init__(self, printable: Callable[[str], str]) -> None:
        self.failures: list[Failure] = []
        self._printable = printable
        self._terminal = sys.stdout
        self._part = ""
        self._passed = 0
        self._failed = 0
        self._summaries: list[str] = []

    @property
    def reason_to_stop(self) -> str | None:
        return next((failure.reason_to_stop for failure in self.failures if failure.reason_to_stop), None)

    def run_part(self, part: Part) -> None:
        self._part = part.name
        self._passed = 0
        self._failed = 0
        started = time.monotonic()
        part.run()
        self._print(f"{self._row()} in {time.monotonic() - started:.0f} s" if part.is_timed else self._row())
        for line in sorted(self._summaries):
            self._print(f"  {line}")
        self._summaries.clear()

    def add(self, failure: Failure | None) -> None:
        if failure is None:
            self._passed += 1
        else:
            self._failed += 1
            self.failures.append(failure)
            if len(self.failures) == 1:
                headline = ["", f"error: {failure.problem}", f"  --> {failure.name}"]
                self._print(*headline, *shorten_details(failure.details), f"reproduce: {failure.command}", "")
        if self._terminal.isatty():
            print(f"\r\x1b[K{self._row()}", end="", file=self._terminal, flush=True)

    def add_summary(self, line: str) -> None:
        self._summaries.append(line)

    def print_summary(self, log_file: Path) -> None:
        if others := [f"{failure.name}: {failure.problem}" for failure in self.failures[1:]]:
            self._print("", "also failed:", *shorten_list(others), "")
        if self.reason_to_stop:
            self._print(f"stopped: {self.reason_to_stop}")
        if self.failures:
            self._print(f"full output: {log_file}")

    def _row(self) -> str:
        return f"{self._part:<{NAME_WIDTH}}{self._passed} passed" + (f", {self._failed} failed" if self._failed else "")

    def _print(self, *lines: str) -> None:
        erase_progress = "\r\x1b[K" if self._terminal.isatty() else ""
        print(erase_progress + "\n".join(map(self._printable, lines)), file=self._terminal, flush=True)


def shorten_details(lines: list[str]) -> list[str]:
    """Leave out the middle of a long report. Its end has the last calls, or the error."""
    if len(lines) <= MAX_DETAILS:
        return lines
    head = MAX_DETAILS // 4
    return [*lines[:head], "    ...", *lines[head + 1 - MAX_DETAILS :]]


def shorten_list(items: list[str]) -> list[str]:
    lines = [f"  {item}" if len(item) <= MAX_WIDTH else f"  {item[:MAX_WIDTH]}..." for item in items]
    if len(lines) > MAX_OTHERS:
        lines[MAX_OTHERS - 1 :] = [f"  and {len(lines) - MAX_OTHERS + 1} more"]
    return lines


def exit_with(command: Callable[[], int]) -> None:
    """Run a command as the main program. SIGTERM and SIGHUP clean up as Ctrl-C does."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:  # as under `nohup`
            signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(command())
    except KeyboardInterrupt:
        print("interrupted", file=sys.stderr)
        sys.exit(EXIT_INTERRUPTED)
    except OSError as error:
        print(escaped(f"error: {error}"), file=sys.stderr)
        sys.exit(EXIT_BAD_INPUT)


if __name__ == "__main__":
    exit_with(main)
