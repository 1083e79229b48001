"""The hooks of the plugin, in the order in which pytest calls them."""

import sys
import time
from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Notice
from fencepost.base.pytest_private import suppress_interrupt_banner
from fencepost.base.verdicts import Verdict
from fencepost.findings.accepted import AcceptedGateFinding
from fencepost.findings.display import Display, Progress
from fencepost.findings.paths import relative_path
from fencepost.gate.plugin import known
from fencepost.gate.plugin.collection import (
    SEARCH_CHECK,
    CheckItem,
    SearchTurn,
    TargetFile,
    adapt_keywords,
    target_files,
)
from fencepost.gate.plugin.dispatcher import Dispatcher
from fencepost.gate.plugin.scheduler import CheckScheduler
from fencepost.gate.plugin.settings import GateSettings
from fencepost.gate.report import messages, terminal
from fencepost.gate.report.guarantees import summarize
from fencepost.gate.report.issue import issue_lines
from fencepost.gate.report.log import NoticeLog
from fencepost.gate.report.outcomes import UNJUDGED, CheckOutcome, path_of
from fencepost.gate.report.progress import gate_progress, loading_progress, search_progress
from fencepost.gate.report.run import Run
from fencepost.gate.report.verdict import decide, explain_unknown, gaps_in
from fencepost.gate.results import Result, Status
from fencepost.gate.runner import RunnerContext

QUIET = -2  # the verbosity at which pytest prints nothing of its own; gate.ini starts from it
COLOR_CHOICES = {"yes": True, "no": False, "auto": None}


class GatePlugin:
    """Runs the selected checks in parallel, shows their progress, and reports on them at the end."""

    _display: Display
    """Set by ``pytest_configure``, before which pytest captures stdout."""

    def __init__(self, selections: Sequence[str], settings: GateSettings) -> None:
        self._selections = list(selections)  # each is FILE or FILE::CHECK
        self._settings = settings
        self._log = NoticeLog(settings.results)
        self._runner_context = RunnerContext(policy=settings.policy, on_notice=self._log.add)
        self._pool = ThreadPoolExecutor(settings.jobs)
        self._dispatcher: Dispatcher[CheckItem | SearchTurn] = Dispatcher(self._pool)
        self._scheduler: CheckScheduler[CheckItem | SearchTurn] = CheckScheduler(settings.previous_failures)
        self._files: list[TargetFile] = []
        self._initial_sources: dict[Path, bytes] = {}
        self._pending: dict[str, CheckItem] = {}  # the selected checks that have no outcome yet, by test id
        self._outcomes: list[CheckOutcome] = []
        self._may_omit_checks = settings.is_filtered
        self._was_aborted = False
        self._errors: list[str] = []
        self._update = ""  # what --accept has done
        self._is_verbose = False
        self._started = time.monotonic()
        self._loading_s = 0.0

    def pytest_load_initial_conftests(self, parser: pytest.Parser, args: list[str]) -> None:
        """Handle the arguments that Fencepost's own parser left over. This is the first hook that sees them."""
        options, unknown = parser.parse_known_and_unknown_args(args)
        if unknown:
            raise pytest.UsageError(messages.unknown_option(unknown[0]))  # pytest would print its whole usage
        self._selections += options.file_or_dir  # argparse does not collect the files that follow an option

    def pytest_configure(self, config: pytest.Config) -> None:
        self._display = Display(sys.stdout, color=COLOR_CHOICES[config.option.color])
        self._is_verbose = config.option.verbose > QUIET
        if not config.option.collectonly:
            config.option.verbose = QUIET  # -v must not bring back pytest's own summary
        self._runner_context = replace(self._runner_context, capture_output=config.option.capture != "no")
        self._initial_sources = self._read_sources()

    def pytest_collection(self, session: pytest.Session) -> bool:
        """Load all files in parallel, and make an item of each selected check that is known by then."""
        self._files = target_files(session, self._selections, self._settings, self._runner_context)
        loaders: Dispatcher[None] = Dispatcher(self._pool)
        for file in self._files:
            loaders.submit(file.load)
        list(loaders.results(lambda: self._show(loading_progress(self._elapsed_s()))))
        if session.config.option.keyword or session.config.option.collectonly:  # they need the names of all checks
            self._finish_searches()
        self._display.write(*self._log.take_unprinted())
        self._display.clear_progress()
        self._loading_s = self._elapsed_s()

        items = [item for file in self._files for item in file.collect()]
        checks = [item for item in items if item.check.technique != UNJUDGED]
        session.config.option.keyword = adapt_keywords(session.config.option.keyword, checks)
        self._select(session, items)
        session.config.hook.pytest_collection_finish(session=session)
        return True

    def pytest_deselected(self) -> None:
        self._may_omit_checks = True

    def pytest_runtestloop(self, session: pytest.Session) -> bool | None:
        """Run the checks, and record each as soon as it finishes. The search of a queue adds more on the way."""
        if session.config.option.collectonly:
            return None  # leave that to pytest's own loop

        self._schedule([*self._pending.values(), *(turn for file in self._files for turn in file.search_turns())])
        for work in self._dispatcher.results(lambda: self._show(self._progress())):
            file = work.file
            if isinstance(work, SearchTurn):
                if file.end_turn(work):
                    self._loading_s = self._elapsed_s()
                    self._schedule([*self._select(session, file.collect()), *file.search_turns()])
            elif file.counts(work):
                self._record(work)
            else:
                del self._pending[work.nodeid]
                session.items.remove(work)
                self._schedule(self._select(session, file.collect()))
            if session.shouldfail:  # -x or --maxfail
                self._may_omit_checks = True
                raise session.Failed(session.shouldfail)
            self._show(self._progress())
            if self._is_finished:  # a turn may still be running, but is no longer needed
                break
            if file.needs_search:  # the run will be long, so even a log should not wait for its next line
                self._display.announce(self._progress().headlines)
        for file in self._files:
            self._tell_pytest_of_gaps(file)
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
        self._errors.append(messages.interrupted(len(self._pending)))

    @pytest.hookimpl(tryfirst=True)
    def pytest_internalerror(self, excinfo: pytest.ExceptionInfo[BaseException]) -> None:
        self._was_aborted = True
        self._display.clear_progress()
        self._errors.append(messages.internal_error(excinfo.value))
        self._log.add(Notice.internal_error(excinfo.value, "in fencepost gate"))

    @pytest.hookimpl(tryfirst=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Abandon any checks that remain after ``-x`` or Ctrl-C, and report while their runners clean up."""
        self._runner_context.stopping.set()
        self._pool.shutdown(wait=False, cancel_futures=True)
        _suppress_banners(session)
        try:
            self._display.clear_progress()
            self._display.write(*self._log.take_unprinted())
            verdict = self._decide()
            if self._settings.accept:
                verdict = self._accept(verdict)
            session.exitstatus = verdict.exit_status
            self._report(verdict)
        finally:
            self._pool.shutdown()

    @property
    def _is_finished(self) -> bool:
        """Whether each selected check has an outcome."""
        return not (self._pending or self._was_aborted or any(file.needs_search for file in self._files))

    @property
    def _ran_all_checks(self) -> bool:
        """Whether every check of every file has run. Only then does the absence of a failure mean that it is gone."""
        selects_checks = any("::" in selection for selection in self._selections)
        return not (selects_checks or self._may_omit_checks or self._was_aborted)

    def _read_sources(self) -> dict[Path, bytes]:
        paths = {path_of(selection) for selection in self._selections}
        return {path: path.read_bytes() for path in paths if path.is_file()}

    def _select(self, session: pytest.Session, items: Iterable[CheckItem]) -> list[CheckItem]:
        """Add the items that are new, and that pytest's options leave, to the pending ones. Return them."""
        old = {item.nodeid for item in session.items}
        new = {item.nodeid: item for item in items if item.nodeid not in old}  # selections may overlap
        selected = [item for item in new.values() if item.check.technique != UNJUDGED]
        session.config.hook.pytest_collection_modifyitems(session=session, config=session.config, items=selected)
        # A file that cannot be loaded is never deselected.
        selected[:0] = [item for item in new.values() if item.check.technique == UNJUDGED]
        session.items += selected
        session.testscollected = len(session.items)
        self._pending |= {item.nodeid: item for item in selected}
        return selected

    def _schedule(self, work: Sequence[CheckItem | SearchTurn]) -> None:
        self._scheduler.add(work)
        for _ in work:
            self._dispatcher.submit(self._scheduler.execute_next)

    def _finish_searches(self) -> None:
        self._schedule([turn for file in self._files for turn in file.search_turns()])
        for turn in self._dispatcher.results(lambda: self._show(self._progress())):
            assert isinstance(turn, SearchTurn)
            if turn.file.end_turn(turn):
                self._schedule(turn.file.search_turns())

    def _elapsed_s(self) -> float:
        return time.monotonic() - self._started

    def _show(self, progress: Progress) -> None:
        self._display.write(*self._log.take_unprinted())
        self._display.show_progress(progress)

    def _progress(self) -> Progress:
        if searched := {file.label: file.runners.shared_tasks for file in self._files if file.needs_search}:
            return search_progress(searched, self._outcomes, self._elapsed_s())
        return gate_progress(
            self._outcomes, len(self._pending), self._elapsed_s(), loading_s=self._loading_s, jobs=self._settings.jobs
        )

    def _record(self, item: CheckItem) -> None:
        item.config.hook.pytest_runtest_protocol(item=item, nextitem=None)
        self._outcomes.append(item.outcome)
        self._pending.pop(item.nodeid, None)

    def _tell_pytest_of_gaps(self, file: TargetFile) -> None:
        """Add a test that fails, so that JUnit XML is green only if the verdict is. Other reports list the gaps."""
        outcomes = [outcome for outcome in self._outcomes if outcome.file == file.label]
        gaps = gaps_in(outcomes, is_finished=True)
        if gaps and not any(outcome.result.failed for outcome in outcomes):
            item = file.unjudged_item(Result(Status.ERROR, messages.not_checked(gaps)))
            item.execute()
            item.config.hook.pytest_runtest_protocol(item=item, nextitem=None)

    def _decide(self) -> Verdict:
        """Return the verdict. If it does not follow from the outcomes alone, add the reason to the errors."""
        verdict = decide(self._outcomes, is_finished=self._is_finished, strict=self._settings.strict)
        if verdict is Verdict.UNKNOWN and self._is_finished:
            self._errors += explain_unknown(self._outcomes)
        if verdict is Verdict.VALID and self._read_sources() != self._initial_sources:
            self._errors.append(messages.FILE_CHANGED)
            return Verdict.UNKNOWN
        if self._ran_all_checks and verdict is not Verdict.UNKNOWN:
            passing = known.unexpectedly_passing(self._settings.known, self._outcomes)
            if passing:
                self._errors += [messages.known_failure_passes(name) for name in passing]
                return Verdict.INVALID
        return verdict

    def _stale_entries(self, verdict: Verdict) -> list[AcceptedGateFinding]:
        if verdict is Verdict.UNKNOWN or not self._ran_all_checks:
            return []
        return self._settings.acceptance.stale_entries(self._outcomes)

    def _accept(self, verdict: Verdict) -> Verdict:
        """Update the file of accepted findings. Return the verdict, which cannot be ``VALID`` if that fails."""
        acceptance = self._settings.acceptance
        name = relative_path(acceptance.path)
        if not self._is_finished:
            self._update = f"{name} is unchanged, because the run is incomplete"
            return verdict
        try:
            self._update = acceptance.update(self._outcomes, self._stale_entries(verdict))
        except (ConfigError, OSError) as error:
            self._errors.append(f"cannot update {name}: {error}")
            return Verdict.UNKNOWN if verdict is Verdict.VALID else verdict
        return verdict

    def _report(self, verdict: Verdict) -> None:
        settings = self._settings
        outcomes = self._outcomes_in_order()
        unfinished = [(item.file.label, item.check) for item in self._pending.values()]
        unfinished += [(file.label, SEARCH_CHECK) for file in self._files if file.needs_search]
        tables = {file.label: table for file in self._files if (table := file.ready.guarantees)}
        run = Run(
            verdict=verdict,
            outcomes=outcomes,
            directory=settings.results,
            seed=settings.seed,
            effort=settings.effort,
            strict=settings.strict,
            warnings=self._log.warnings,
            gaps=gaps_in(outcomes, is_finished=self._is_finished),
            errors=self._errors,
            unfinished=unfinished,
            earlier_failures=self._failures_not_retried(),
            stale=[] if settings.accept else [messages.stale_entry(entry) for entry in self._stale_entries(verdict)],
            update=self._update,
            options=settings.report,
            queues=[summarize(label, table, self._outcomes) for label, table in tables.items()],
        )
        terminal.report(run, self._display, verbose=self._is_verbose)
        if run.options.pin:
            self._display.write("", *terminal.known_failures_table(known.names_to_pin(run.outcomes)))
        if run.options.issue:
            self._display.write(*issue_lines(run))

    def _outcomes_in_order(self) -> list[CheckOutcome]:
        """Sort by the files and their checks, which unlike the order of completion is the same in every run."""
        labels = [file.label for file in self._files]
        test_ids = dict.fromkeys(f"{file.nodeid}::{name}" for file in self._files for name in file.selected_names)
        positions = {test_id: position for position, test_id in enumerate(test_ids)}
        return sorted(
            self._outcomes, key=lambda each: (positions.get(each.test_id, -1), labels.index(each.file), each.test_id)
        )

    def _failures_not_retried(self) -> list[str]:
        """Return the previous run's failures that this run did not retry, so that they stay on record."""
        previous = self._settings.previous_failures
        if self._ran_all_checks:  # this also clears the failures of checks that no longer exist
            files = {str(outcome.path) for outcome in self._outcomes}
            return [test_id for test_id in previous if test_id.partition("::")[0] not in files]
        retried = {outcome.test_id for outcome in self._outcomes}
        return [test_id for test_id in previous if test_id not in retried]


def _suppress_banners(session: pytest.Session) -> None:
    """Keep pytest from printing a line of exclamation marks below the verdict, after ``-x`` or Ctrl-C."""
    session.shouldfail = ""
    suppress_interrupt_banner(session.config.pluginmanager.get_plugin("terminalreporter"))
