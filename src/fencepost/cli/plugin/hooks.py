"""The hooks of the plugin, in the order in which pytest calls them."""

from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import replace
from pathlib import Path
from typing import Any, TypeVar

import pytest

from fencepost.cli.plugin import known
from fencepost.cli.plugin.collection import CheckItem, TargetFile, let_keywords_match_paths, target_files
from fencepost.cli.plugin.scheduler import Scheduler
from fencepost.cli.plugin.settings import GateSettings
from fencepost.notices import Notice
from fencepost.report import messages, terminal
from fencepost.report.files import write_results
from fencepost.report.issue import issue_lines
from fencepost.report.live import LiveDisplay
from fencepost.report.log import NoticeLog
from fencepost.report.outcomes import Outcome, Run, path_of
from fencepost.report.verdict import decide, explain_blind_spots
from fencepost.results import Check, Result, Status, Verdict
from fencepost.runner import RunnerContext

POLL_INTERVAL_S = 0.2  # how often warnings and progress are printed while no check finishes

T = TypeVar("T")


class GatePlugin:
    """Runs the selected checks in parallel, prints failures as they come, and ends with the verdict."""

    _display: LiveDisplay
    """Set by ``pytest_configure``, before which pytest has no terminal."""

    def __init__(self, selections: Sequence[str], settings: GateSettings) -> None:
        self._selections = list(selections)  # each is FILE or FILE::CHECK
        self._settings = settings
        self._log = NoticeLog(settings.results)
        self._runner_context = RunnerContext(policy=settings.policy, on_notice=self._log.add)
        self._pool = ThreadPoolExecutor(settings.jobs)
        self._files: list[TargetFile] = []
        self._initial_sources: dict[Path, bytes] = {}
        self._pending: dict[str, Check] = {}  # the selected checks that have no outcome yet, by test id
        self._outcomes: list[Outcome] = []
        self._may_omit_checks = settings.is_filtered
        self._was_aborted = False

    def pytest_load_initial_conftests(self, parser: pytest.Parser, args: list[str]) -> None:
        """Handle the arguments that Fencepost's own parser left over. This is the first hook that sees them."""
        options, unknown = parser.parse_known_and_unknown_args(args)
        if unknown:
            raise pytest.UsageError(messages.unknown_option(unknown[0]))  # pytest would print its whole usage
        self._selections += options.file_or_dir  # argparse does not collect the files that follow an option

    @pytest.hookimpl(trylast=True)  # after the terminal reporter has been registered
    def pytest_configure(self, config: pytest.Config) -> None:
        self._display = LiveDisplay(_terminal_reporter(config), jobs=self._settings.jobs, strict=self._settings.strict)
        self._runner_context = replace(self._runner_context, capture_output=config.option.capture != "no")
        self._initial_sources = self._read_sources()

    def pytest_collection(self, session: pytest.Session) -> bool:
        """Load all files in parallel, and make an item of each selected check."""
        self._files = target_files(session, self._selections, self._settings, self._runner_context)
        for loading in self._as_completed(self._pool.submit(file.load) for file in self._files):
            loading.result()

        unique_items = {item.nodeid: item for file in self._files for item in file.collect()}  # selections may overlap
        items = list(unique_items.values())
        let_keywords_match_paths(session.config.option.keyword, items)
        session.config.hook.pytest_collection_modifyitems(session=session, config=session.config, items=items)
        session.items = list(items)
        session.testscollected = len(items)
        session.config.hook.pytest_collection_finish(session=session)
        return True

    def pytest_deselected(self) -> None:
        self._may_omit_checks = True

    def pytest_runtestloop(self, session: pytest.Session) -> bool | None:
        """Run the checks, and record each as soon as it finishes."""
        items = [item for item in session.items if isinstance(item, CheckItem)]
        self._pending = {item.nodeid: item.check for item in items}
        if session.config.option.collectonly:
            return None  # leave that to pytest's own loop

        scheduler = Scheduler(items, self._settings.previous_failures)
        for execution in self._as_completed(self._pool.submit(scheduler.execute_next) for _ in items):
            self._record(execution.result())
            if session.shouldfail:  # -x or --maxfail
                self._may_omit_checks = True
                raise session.Failed(session.shouldfail)
        for file in self._files:
            self._record_blind_spots(file)
        return True

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_makereport(self, item: CheckItem, call: pytest.CallInfo[None]) -> None:
        """Give the test the duration of its check, for JUnit XML. ``runtest`` itself takes no time."""
        call.duration = item.outcome.result.seconds if call.when == "call" else 0

    def pytest_report_teststatus(self, report: pytest.TestReport) -> tuple[str, str, str]:
        """Print no letter for a test: the display shows the progress."""
        return report.outcome, "", ""

    def pytest_keyboard_interrupt(self) -> None:
        self._was_aborted = True
        self._display.write(messages.INTERRUPTED)

    @pytest.hookimpl(tryfirst=True)
    def pytest_internalerror(self, excinfo: pytest.ExceptionInfo[BaseException]) -> None:
        self._was_aborted = True
        self._log.add(Notice.internal_error(excinfo.value, "in fencepost gate"))

    @pytest.hookimpl(tryfirst=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Abandon any checks that remain after ``-x`` or Ctrl-C, and report while their runners clean up."""
        self._runner_context.stopping.set()
        self._pool.shutdown(wait=False, cancel_futures=True)
        _suppress_banners(session)
        try:
            self._display.write(*self._log.take_unprinted())
            self._display.show_deferred(self._outcomes)
            verdict = self._decide()
            session.exitstatus = verdict.exit_status
            self._report(verdict)
        finally:
            self._pool.shutdown()

    @property
    def _ran_all_checks(self) -> bool:
        """Whether every check of every file has run. Only then does the absence of a failure mean that it is gone."""
        selects_checks = any("::" in selection for selection in self._selections)
        return not (selects_checks or self._may_omit_checks or self._was_aborted)

    def _read_sources(self) -> dict[Path, bytes]:
        paths = {path_of(selection) for selection in self._selections}
        return {path: path.read_bytes() for path in paths if path.is_file()}

    def _as_completed(self, futures: Iterable[Future[T]]) -> Iterator[Future[T]]:
        """Yield each future once it is done, and print warnings and progress in the meantime."""
        waiting = list(futures)
        while waiting:
            done, _ = wait(waiting, POLL_INTERVAL_S, FIRST_COMPLETED)
            self._display.write(*self._log.take_unprinted())
            # In the order of submission, so that the output of ``-n 1`` does not depend on timing.
            yield from [future for future in waiting if future in done]
            waiting = [future for future in waiting if future not in done]
            self._display.show_progress(self._outcomes, self._pending.values())

    def _record(self, item: CheckItem) -> None:
        item.config.hook.pytest_runtest_protocol(item=item, nextitem=None)
        self._outcomes.append(item.outcome)
        self._pending.pop(item.nodeid, None)
        self._display.show_latest(self._outcomes)

    def _record_blind_spots(self, file: TargetFile) -> None:
        outcomes = [outcome for outcome in self._outcomes if outcome.file == file.label]
        if reason := explain_blind_spots(outcomes):
            item = file.unjudged_item(Result(Status.ERROR, reason))
            item.execute()
            self._record(item)

    def _decide(self) -> Verdict:
        """Return the verdict. If it does not follow from the outcomes alone, print the reason."""
        verdict = decide(self._outcomes, is_finished=not self._pending, strict=self._settings.strict)
        if self._was_aborted:
            return Verdict.INVALID if verdict is Verdict.INVALID else Verdict.UNKNOWN
        if verdict is Verdict.VALID and self._read_sources() != self._initial_sources:
            self._display.write(messages.FILE_CHANGED)
            return Verdict.UNKNOWN
        if self._ran_all_checks and verdict is not Verdict.UNKNOWN:
            passing = known.unexpectedly_passing(self._settings.known, self._outcomes)
            if passing:
                self._display.write("", *(messages.known_failure_passes(name) for name in passing))
                return Verdict.INVALID
        return verdict

    def _report(self, verdict: Verdict) -> None:
        settings = self._settings
        run = Run(
            verdict=verdict,
            outcomes=self._outcomes,
            seed=settings.seed,
            effort=settings.effort,
            strict=settings.strict,
            warnings=self._log.warnings,
            earlier_failures=self._failures_not_retried(),
        )
        self._display.write(*terminal.gate_summary_lines(run))
        if not (self._outcomes or self._pending or self._was_aborted):
            self._display.write("", messages.NO_CHECK_SELECTED)
        page = write_results(settings.results, run)
        self._display.write(*terminal.gate_closing_lines(run, page))
        if settings.print_pins:
            self._display.write("", *terminal.known_failures_table(known.names_to_pin(run.outcomes, settings.project)))
        if settings.print_issues:
            self._display.write(*issue_lines(run.outcomes))

    def _failures_not_retried(self) -> list[str]:
        """Return the previous run's failures that this run did not retry, so that they stay on record."""
        previous = self._settings.previous_failures
        if self._ran_all_checks:  # this also clears the failures of checks that no longer exist
            files = {str(outcome.path) for outcome in self._outcomes}
            return [test_id for test_id in previous if test_id.partition("::")[0] not in files]
        retried = {outcome.test_id for outcome in self._outcomes}
        return [test_id for test_id in previous if test_id not in retried]


def _terminal_reporter(config: pytest.Config) -> Any:
    """Return pytest's ``TerminalReporter``, a class that is public only from pytest 8.4 on."""
    return config.pluginmanager.get_plugin("terminalreporter")


def _suppress_banners(session: pytest.Session) -> None:
    """Keep pytest from printing a line of exclamation marks below the verdict, after ``-x`` or Ctrl-C."""
    session.shouldfail = ""
    # No option or hook turns off the banner for Ctrl-C, so patch the reporter, which only this session uses.
    _terminal_reporter(session.config)._report_keyboardinterrupt = lambda: None  # noqa: SLF001
