"""What ``fencepost gate`` shows while it runs: progress, and each failure as soon as it is worth printing."""

import time
from collections.abc import Collection, Sequence
from typing import Protocol

from fencepost.report.outcomes import Outcome, failing_statuses, representative_failures
from fencepost.report.table import tabulate
from fencepost.report.terminal import failure_lines, short_failure_lines
from fencepost.results import TOP_SEVERITY, Check, Status
from fencepost.text import printable_lines

TERMINAL_PROGRESS_INTERVAL_S = 0.2  # the line is overwritten, so it can change often
LOG_PROGRESS_INTERVAL_S = 10  # in a file or a CI log, each update is a new line
MAX_PRINTED_REPRODUCERS = 3  # more would push the first out of sight; the report has them all


class Writer(Protocol):
    """The part of pytest's ``TerminalReporter`` that is used here."""

    isatty: bool

    def write(self, content: str) -> None: ...
    def write_line(self, line: str, **markup: bool) -> None: ...
    def rewrite(self, line: str, **markup: bool) -> None: ...
    def flush(self) -> None: ...


class LiveDisplay:
    """Prints to pytest's terminal. Only the main thread may use it."""

    def __init__(self, writer: Writer, *, jobs: int, strict: bool) -> None:
        self._writer = writer
        self._jobs = jobs
        self._failing_statuses = failing_statuses(strict=strict)
        self._started = time.monotonic()
        self._last_progress = self._started

    def write(self, *lines: str) -> None:
        """Print the lines, made printable, in place of the progress line."""
        if lines and self._writer.isatty:
            self._writer.rewrite("", erase=True)
            self._writer.write("\r")
        for line in printable_lines(lines):
            self._writer.write_line(line)
        self._writer.flush()

    def show_progress(self, outcomes: Collection[Outcome], remaining: Collection[Check]) -> None:
        """Print the progress of the run, unless it was printed a moment ago."""
        interval_s = TERMINAL_PROGRESS_INTERVAL_S if self._writer.isatty else LOG_PROGRESS_INTERVAL_S
        now = time.monotonic()
        if now - self._last_progress < interval_s:
            return
        self._last_progress = now

        elapsed_s = now - self._started
        total = len(outcomes) + len(remaining)
        if outcomes:
            left_s = estimate_seconds_left(outcomes, remaining, self._jobs)
            line = f"{len(outcomes)} of {total} checks, about {left_s:.0f} s left"
        elif remaining:
            line = f"0 of {total} checks, after {elapsed_s:.0f} s"
        else:
            line = f"importing, and running the calls without faults, for {elapsed_s:.0f} s"

        if self._writer.isatty:
            self._writer.rewrite(line, erase=True)
        else:
            self.write(line)

    def show_latest(self, outcomes: Sequence[Outcome]) -> None:
        """Print the last outcome if it is a new failure of the top severity.

        A milder failure waits for ``show_deferred``, since something worse may still turn up and should come first.
        """
        latest = outcomes[-1]
        failures = representative_failures(outcomes, self._failing_statuses)
        if latest.result.severity == TOP_SEVERITY and latest in failures:
            self._show_failure(latest, rank=failures.index(latest))

    def show_deferred(self, outcomes: Sequence[Outcome]) -> None:
        """Print the failures that ``show_latest`` held back."""
        for rank, outcome in enumerate(representative_failures(outcomes, self._failing_statuses)):
            if outcome.result.severity != TOP_SEVERITY:
                self._show_failure(outcome, rank)

    def _show_failure(self, outcome: Outcome, rank: int) -> None:
        format_lines = failure_lines if rank < MAX_PRINTED_REPRODUCERS else short_failure_lines
        heading, *details = format_lines(outcome)
        self.write("")
        self._writer.write_line(heading, bold=True, red=outcome.result.status is Status.FAILED)
        self.write(*details)


def estimate_seconds_left(outcomes: Collection[Outcome], remaining: Collection[Check], jobs: int) -> float:
    """Assume that each remaining check takes the average time of its technique, or else the overall average."""
    rows = tabulate(outcomes)
    technique_averages = {row.technique: row.seconds / row.checks for row in rows}
    overall_average = sum(row.seconds for row in rows) / len(outcomes)
    return sum(technique_averages.get(check.technique, overall_average) for check in remaining) / jobs
