"""The hooks of the main pytest process, which waits for the examination and reports on it."""

import contextlib
import time
from collections.abc import Generator, Sequence
from dataclasses import replace
from typing import Any

import pytest

from fencepost.base.text import counted, one_line
from fencepost.findings.accepted import PluginEntry
from fencepost.findings.display import Display, Progress
from fencepost.web.channel import Channel
from fencepost.web.configuration import scope_of
from fencepost.web.jobs import AwaitProgress, Collect, JobCounts
from fencepost.web.reporting.annotations import annotations
from fencepost.web.reporting.django_setup import django_setup_advice
from fencepost.web.reporting.files import accept_findings, write_results
from fencepost.web.reporting.pytest_terminal import amended_last_line, display_for
from fencepost.web.reporting.report import Report, ReportOptions
from fencepost.web.reporting.terminal import summary_lines
from fencepost.web.results import Results

REDRAW_INTERVAL_S = 1
LOG_INTERVAL_S = 30
SERVICE_DIED = "the process that examines requests has died, so this report is incomplete; the tests were not affected"


class ReportingHooks:
    def __init__(
        self, config: pytest.Config, path: str, options: ReportOptions, entries: Sequence[PluginEntry]
    ) -> None:
        self._config = config
        self._path = path
        self._options = options
        self._entries = entries
        self._scope = scope_of(config)
        self._results = Results()
        self._report: Report | None = None

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when == "call" or not report.passed:
            test = one_line(report.nodeid)
            outcomes = self._scope.outcomes
            outcomes[test] = report.passed and outcomes.get(test, True)  # a test may have subtests

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtestloop(self) -> Generator[None, object, object]:
        """If the loop raises, as it does for Ctrl-C and ``-x``, the user does not want to wait."""
        result = yield
        with contextlib.suppress(EOFError, OSError):  # the end of the session finds out that the service has died
            self._await_examination()
        self._scope.is_finished = True
        return result

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> Generator[None, object, object]:
        """This surrounds the hook in which pytest prints its summary and its last line."""
        report = self._report = self._finish()
        with contextlib.ExitStack() as stack:
            if self._terminal is not None:
                stack.enter_context(amended_last_line(self._terminal, report))
            result = yield
        if session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode(report.status.exit_status)
        return result

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        if self._report is None:
            return
        terminalreporter.section("fencepost")
        display = display_for(self._config, terminalreporter)
        display.write(*summary_lines(self._report, display.width))
        display.write_commands(annotations(self._report))

    @property
    def _terminal(self) -> Any:
        return self._config.pluginmanager.get_plugin("terminalreporter")

    def _current_report(self) -> Report:
        return Report(results=self._results, scope=self._scope, options=self._options, entries=self._entries)

    def _await_examination(self) -> None:
        display = display_for(self._config, self._terminal) if self._terminal is not None else None
        started = time.monotonic()
        with contextlib.ExitStack() as stack:
            service = stack.enter_context(contextlib.closing(Channel.connect(self._path)))
            if display is not None:
                stack.callback(display.clear_progress)
            jobs = service.ask(AwaitProgress(-1))
            while jobs.done < jobs.total:
                self._results = service.ask(Collect())  # these are kept even if the service dies
                service.send(AwaitProgress(jobs.done))
                if display is not None:
                    self._show_progress_until_readable(service, display, jobs, started)
                jobs = service.receive()

    def _show_progress_until_readable(
        self, service: Channel, display: Display, jobs: JobCounts, started: float
    ) -> None:
        failing = self._current_report().failing
        found = counted(len(failing), "new finding") if failing else ""
        interval_s = LOG_INTERVAL_S if display.width is None else REDRAW_INTERVAL_S
        while True:
            elapsed_s = time.monotonic() - started
            text = f"fencepost: examined the requests of {jobs.done} of {jobs.total} tests ({elapsed_s:.0f} s)"
            display.show_progress(Progress(text, jobs.done / jobs.total, found))
            if service.is_ready(interval_s):
                return

    def _finish(self) -> Report:
        try:
            with contextlib.closing(Channel.connect(self._path)) as service:
                self._results = service.ask(Collect())
        except (EOFError, OSError):
            self._results.failures.append(SERVICE_DIED)
        if self._results.has_deselected_tests:
            self._scope.has_whole_files = False
        report = self._current_report()
        if not self._scope.outcomes:
            report = replace(report, setup_advice=django_setup_advice(self._config))
        if self._options.accept:
            report = accept_findings(report)
        return write_results(report)
