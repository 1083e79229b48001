"""The hooks of the main pytest process, which waits for the examination and reports on it."""

import contextlib
import time
from collections.abc import Generator, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from functools import cached_property
from typing import Any, TextIO, cast

import pytest

from fencepost.base.patching.attributes import patched
from fencepost.base.pytest_private import PYTEST
from fencepost.base.text import counted, one_line
from fencepost.findings.accepted import PluginEntry
from fencepost.findings.display import Display
from fencepost.web.data.channel import Channel
from fencepost.web.data.jobs import Collect, Goal, TestsEnded
from fencepost.web.data.production_settings import unapplied_settings
from fencepost.web.data.results import Results
from fencepost.web.data.units import UnitKind
from fencepost.web.plugin.base_revision.inquiry import ask_base
from fencepost.web.plugin.base_revision.respondent import RESPONDENT
from fencepost.web.plugin.configuration import COMMAND, scope_of
from fencepost.web.plugin.django_setup import django_setup_advice
from fencepost.web.plugin.second_pass import SecondPass
from fencepost.web.reporting.annotations import annotations
from fencepost.web.reporting.files import accept_findings, write_results
from fencepost.web.reporting.monitor import Monitor
from fencepost.web.reporting.report import Report, ReportOptions
from fencepost.web.reporting.terminal import summary_lines
from fencepost.web.reporting.verdict import Status

SERVICE_DIED = "the process that examines requests has died, so this report is incomplete; the tests were not affected"


class ReportingHooks:
    """Shows the progress of the examination, waits for its end, and then reports and sets the exit status."""

    def __init__(
        self, config: pytest.Config, path: str, options: ReportOptions, entries: Sequence[PluginEntry]
    ) -> None:
        self._config = config
        self._path = path
        self._options = options
        self._entries = entries
        self.scope = scope_of(config)
        self.second_pass: SecondPass | None = None
        self._report: Report | None = None
        self._started_s = time.monotonic()

    def wait_for_room(self) -> None:
        self._monitor.wait(Goal.ROOM)

    def wait_for_end(self) -> None:
        second_pass, self.second_pass = self.second_pass, None
        with contextlib.suppress(EOFError, OSError):  # if the service has died, the end of the session finds that out
            if second_pass is not None:
                with self._monitor.in_background():
                    may_fail = {test for test, has_passed in self.scope.outcomes.items() if not has_passed}
                    second_pass.run(may_fail, self._monitor.say)
            with contextlib.closing(Channel.connect(self._path)) as service:
                service.ask(TestsEnded())
        self._monitor.wait(Goal.END)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_logreport(self, report: pytest.TestReport) -> Generator[None]:
        if report.when == "call" or not report.passed:
            test = one_line(report.nodeid)
            outcomes = self.scope.outcomes
            outcomes[test] = report.passed and outcomes.get(test, True)  # a test may have subtests
        with self._monitor.making_way():
            yield

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_protocol(self) -> Generator[None, object, object]:
        result = yield
        self._monitor.look()
        return result

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtestloop(self) -> Generator[None, object, object]:
        """Wait for the examination after the tests, unless the loop raises, as it does for Ctrl-C and ``-x``."""
        has_workers = self._config.pluginmanager.has_plugin("dsession")  # of pytest-xdist
        monitor = self._monitor
        with monitor.in_background() if has_workers else contextlib.nullcontext():
            result = yield
        self.wait_for_end()
        self.scope.is_finished = True
        return result

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> Generator[None, object, object]:
        """Make the report. This surrounds the hook in which pytest prints its summary and its last line."""
        report = self._report = self._finish(session)
        with contextlib.ExitStack() as stack:
            if hasattr(self._terminal, "build_summary_stats_line"):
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

    @cached_property
    def _monitor(self) -> Monitor:
        """The monitor, which is created late: the terminal is not set up before the tests begin."""
        display = display_for(self._config, self._terminal) if self._terminal is not None else None
        return Monitor(self._path, display, self._report_on)

    def _report_on(self, results: Results) -> Report:
        return Report(results=results, scope=self.scope, options=self._options, entries=self._entries)

    def _finish(self, session: pytest.Session) -> Report:
        try:
            with contextlib.closing(Channel.connect(self._path)) as service:
                results = service.ask(Collect())
        except EOFError, OSError:
            results = self._monitor.results
            results.failures.append(SERVICE_DIED)
        if self._terminal is not None and not hasattr(self._terminal, "build_summary_stats_line"):
            results.failures.append(str(PYTEST.lacks("TerminalReporter.build_summary_stats_line")))
        results.has_failed_tests = session.testsfailed > 0
        if results.has_deselected_tests:
            self.scope.has_whole_files = False
        self.scope.has_all_requests = not results.edits.is_narrowed
        report = self._report_on(results)
        if report.reach.has_whole_suite and self._options.revision is None:
            report = replace(report, unmatched=self._unmatched(results))
        else:  # they may name something that the other tests reach
            results.caveats.update(self._unmatched(results))
        if not self.scope.outcomes and COMMAND not in self._config.stash:
            report = replace(report, setup_advice=django_setup_advice(self._config))
        if respondent := self._config.stash.get(RESPONDENT, None):
            respondent.respond(report)
            return report  # nobody reads its files
        report = ask_base(self._config, report, time.monotonic() - self._started_s, self._monitor.say)
        if self._options.accept:
            report = accept_findings(report)
        return write_results(report)

    def _unmatched(self, results: Results) -> list[str]:
        known = results.known_endpoints
        unmatched = self._options.endpoints.unmatched(known)
        for path in self._options.functions:
            if f"{UnitKind.FUNCTION} {path}" not in known and self._options.revision is None:
                unmatched.append(f"no test writes by calling {path} of fencepost_functions itself; check the path")
        for table in self._options.users:
            if results.tables and table not in results.tables:
                unmatched.append(f"{table} in fencepost_users is no table of the database; correct or remove it")
        return unmatched + unapplied_settings(self._options.settings, results.orms)


class _Stream:
    """As much of a text file as ``Display`` needs. It writes through pytest, which others may be listening to."""

    def __init__(self, config: pytest.Config, reporter: Any) -> None:
        self._writer = config.get_terminal_writer()
        self._is_terminal = bool(reporter.isatty)
        self._end_column = 0
        """Where pytest takes the last text of this stream to have ended."""

    def isatty(self) -> bool:
        return self._is_terminal

    def write(self, text: str) -> None:
        if not text:
            return
        if self._writer.width_of_current_line not in (0, self._end_column):  # it has the dots of the last tests
            self._writer.line()
        self._writer.write(text)
        self._end_column = self._writer.width_of_current_line

    def flush(self) -> None:
        self._writer.flush()


def display_for(config: pytest.Config, reporter: Any) -> Display:
    return Display(cast("TextIO", _Stream(config, reporter)), color=config.get_terminal_writer().hasmarkup)


def amended_last_line(reporter: Any, report: Report) -> AbstractContextManager[None]:
    """Keep pytest's last line from being a green "12 passed" if the run does not pass. There is no hook for that."""
    build = reporter.build_summary_stats_line

    def build_amended() -> tuple[list[tuple[str, dict[str, bool]]], str]:
        parts, main_color = build()
        if report.status is Status.PASSED:
            return parts, main_color
        texts = [counted(len(report.failing), "fencepost finding")] if report.failing else []
        if report.status is Status.UNKNOWN:
            texts.append("fencepost inconclusive")
        return [*parts, *((text, {"red": True, "bold": True}) for text in texts)], "red"

    return patched(reporter, "build_summary_stats_line", build_amended)
