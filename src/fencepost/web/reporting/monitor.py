"""Follows the examination from the main pytest process: it shows the progress, and each new finding."""

import contextlib
import threading
import time
from collections.abc import Callable, Hashable, Iterator

from fencepost.base.text import counted, one_line
from fencepost.findings.display import Display, Progress
from fencepost.findings.layout import describe_location
from fencepost.web.data.channel import Channel
from fencepost.web.data.jobs import Await, BacklogStatus, Collect, Goal
from fencepost.web.data.results import Results
from fencepost.web.reporting.causes import function_of
from fencepost.web.reporting.report import Report

REDRAW_INTERVAL_S = 1.0
FIRST_LOG_LINE_S = 30.0
MAX_LOG_INTERVAL_S = 300.0
"""Without a bar, the time between two lines of progress doubles up to this. Some CI services end a silent job."""


class Monitor:
    """Polls the service, and shows its findings and its progress.

    If the service has died, the methods do nothing. The end of the session finds that out and reports it.
    """

    def __init__(self, path: str, display: Display | None, report_on: Callable[[Results], Report]) -> None:
        self.results = Results()
        """The results as of the latest finding. They are kept even if the service dies."""
        self._path = path
        self._display = display
        self._report_on = report_on
        self._started = self._last_look = time.monotonic()
        self._next_log_line_s = FIRST_LOG_LINE_S
        self._revision = 0
        self._found = ""
        self._headlines: dict[Hashable, str] = {}
        self._terminal = threading.RLock()

    def look(self) -> None:
        """Show what has been found since the last time, unless that was a moment ago."""
        if abs(time.monotonic() - self._last_look) >= REDRAW_INTERVAL_S:  # the tests may have turned back the clock
            self._last_look = time.monotonic()
            self._update(Await(Goal.END, timeout_s=0))

    def say(self, text: str) -> None:
        if self._display is not None:
            with self.making_way():
                self._display.write(f"fencepost: {text}")

    def wait(self, goal: Goal) -> None:
        try:
            while status := self._update(Await(goal, REDRAW_INTERVAL_S)):
                self._show_progress(status, goal)
        finally:
            self._clear_progress()

    @contextlib.contextmanager
    def in_background(self) -> Iterator[None]:
        """Poll in a thread, for a process that runs no tests and so gets no hook call while its workers wait."""
        is_over = threading.Event()

        def watch() -> None:
            while not is_over.wait(REDRAW_INTERVAL_S):
                if status := self._update(Await(Goal.ROOM, timeout_s=0)):
                    self._show_progress(status, Goal.ROOM)

        thread = threading.Thread(target=watch, name="fencepost monitor", daemon=True)
        thread.start()
        try:
            yield
        finally:
            is_over.set()
            thread.join()
            self._clear_progress()

    @contextlib.contextmanager
    def making_way(self) -> Iterator[None]:
        """Let pytest write to the terminal."""
        with self._terminal:
            self._clear_progress()
            yield

    def _update(self, question: Await) -> BacklogStatus | None:
        """Ask the service, announce new findings, and return the status if there is still a reason to wait."""
        try:
            with contextlib.closing(Channel.connect(self._path)) as service:  # Ctrl-C could leave an old one unusable
                status: BacklogStatus = service.ask(question)
                results = service.ask(Collect()) if status.revision != self._revision else None
        except EOFError, OSError:
            return None
        if results is not None:
            self._revision = status.revision
            self.results = results
            self._note_findings(self._report_on(results))
        self._announce()
        return None if status.may_go_on else status

    def _note_findings(self, report: Report) -> None:
        self._found = counted(len(report.failing), "new finding") if report.failing else ""
        self._headlines = {}
        for cause in report.failing:
            diagnostic = cause.worst.diagnostic
            place = f" ({describe_location(diagnostic.location)})" if diagnostic.location else ""
            self._headlines[function_of(cause.worst)] = f"{one_line(diagnostic.message)}{place}"

    def _announce(self) -> None:
        """Print the new headlines. In the log of a short run, the report would only repeat them."""
        is_long = time.monotonic() - self._started >= FIRST_LOG_LINE_S
        if self._display is not None and (self._display.width or is_long):
            with self._terminal:
                self._display.announce(self._headlines)

    def _show_progress(self, status: BacklogStatus, goal: Goal) -> None:
        elapsed_s = time.monotonic() - self._started
        if self._display is None or (not self._display.has_bar and elapsed_s < self._next_log_line_s):
            return
        self._next_log_line_s = elapsed_s + min(elapsed_s, MAX_LOG_INTERVAL_S)
        text = f"fencepost: examined {status.finished} of {counted(status.jobs, 'request')}"
        if goal is Goal.ROOM:
            text += " so far"
        if status.begun > status.finished:
            text += f", and {status.begun - status.finished} in part"
        if not status.begun:
            text += "; the first needs a copy of the database, for which any migrations run again"
        fraction = (status.begun + status.finished) / max(2 * status.jobs, 1)
        if status.fixing:
            fraction = status.fixing.fraction
            text = f"fencepost: trying fixes for {one_line(status.fixing.function)}, {fraction:.0%} done"
        text += f" ({elapsed_s:.0f} s)"
        with self._terminal:
            self._display.show_progress(Progress(text, fraction, self._found))

    def _clear_progress(self) -> None:
        if self._display is not None:
            with self._terminal:
                self._display.clear_progress()
