"""The pytest plugin of ``fencepost gate``: each file that is named is a system, and each check a test.

pytest itself never runs the code under test: a ``Runner`` does, in processes of its own.
"""

import time
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import replace
from pathlib import Path
from threading import Lock
from typing import Any, TypeVar

import pytest

from fencepost.cli import known
from fencepost.cli.collection import CheckItem, SystemFile, let_keywords_match_paths, system_files
from fencepost.notices import Notice, Topic, format_internal_error
from fencepost.report import files as report
from fencepost.report.log import Log
from fencepost.report.verdict import (
    STATUS,
    UNJUDGED,
    Outcome,
    Settings,
    advice,
    blind_spots,
    caveats,
    findings,
    table,
    told,
    verdict,
)
from fencepost.runner import Context
from fencepost.text import printable_lines

SAY_EVERY_S = 10
POLL_S = 0.2
PRINTED_PROGRAMS = 3

Value = TypeVar("Value")


class Turns:
    """Chooses the next check: first those that ``failed`` last time, then one of each file in turn. Files with no
    running check come first, because a second check of the same file needs a second runner.
    """

    def __init__(self, checks: Collection[Any], failed: Collection[str]) -> None:
        failed_files = {check.path for check in checks if check.nodeid in failed}
        self.waiting, self.failed = sorted(checks, key=lambda check: check.path not in failed_files), {*failed}
        self.lock, self.running, self.started = Lock(), Counter[Path](), Counter[Path]()

    def make_next(self) -> Any:
        """Make one check, and return it. Several threads may do this at the same time."""
        with self.lock:
            self.waiting.remove(check := min(self.waiting, key=self._rank))
            self.running[check.path] += 1
            self.started[check.path] += 1
        check.make()
        with self.lock:
            self.running[check.path] -= 1
        return check

    def _rank(self, check: CheckItem) -> tuple[bool, int, int]:
        return check.nodeid not in self.failed, self.running[check.path], self.started[check.path]


def seconds_left(outcomes: Collection[Outcome], expected: Collection[str], workers: int) -> float:
    """How long the rest takes, if each check takes as long as others of its technique have taken."""
    rows, done = table(outcomes), {outcome.test for outcome in outcomes}
    usual = {row.technique: row.seconds / row.checks for row in rows}
    average = sum(row.seconds for row in rows) / max(1, len(outcomes))
    rest = (test.partition("::")[2].partition("[")[0] for test in expected if test not in done)
    return sum(usual.get(technique, average) for technique in rest) / workers


class Gate:
    """Collects the results, tells each failure at once, and the verdict at the end."""

    def __init__(self, words: Sequence[str], settings: Settings) -> None:
        self.words = list(words)  # each is FILE or FILE::CHECK
        self.settings = settings
        self.log = Log(settings.results)
        self.context = Context(settings.policy, self.log.add)
        self.pool = ThreadPoolExecutor(settings.jobs)
        self.files: list[SystemFile] = []
        self.outcomes: list[Outcome] = []
        self.expected: set[str] = set()
        self.is_cut_short = False
        self.began = self.said = time.monotonic()

    def pytest_load_initial_conftests(self, parser: pytest.Parser, args: list[str]) -> None:
        """Say in one line that an option is none of pytest's either."""
        options, unknown = parser.parse_known_and_unknown_args(args)
        if unknown:
            raise pytest.UsageError(f"there is no option {unknown[0]}")
        if options.file_or_dir:  # files that follow an option reach us only here
            self.words += options.file_or_dir
            self.settings = replace(self.settings, whole=self.settings.whole and "::" not in "".join(self.words))

    @pytest.hookimpl(trylast=True)  # then there is a terminal
    def pytest_configure(self, config: pytest.Config) -> None:
        self.terminal: Any = config.pluginmanager.get_plugin("terminalreporter")
        self.context = replace(self.context, shows_output=config.option.capture == "no")
        self.before = self._contents()

    def _contents(self) -> Mapping[Path, bytes]:
        """What stands in the files that are judged."""
        files = {Path(word.partition("::")[0]) for word in self.words}
        return {file: file.read_bytes() for file in files if file.is_file()}

    def pytest_collection(self, session: pytest.Session) -> bool:
        """Start the first runners of all files at the same time, and make an item of each check that was asked for."""
        self.files = system_files(session, self.words, self.settings, self.context)
        for _ in self._as_completed(self.pool.submit(file.start) for file in self.files):
            pass
        items: list[Any] = list({item.nodeid: item for file in self.files for item in file.collect()}.values())
        let_keywords_match_paths(session.config.option.keyword, items)
        session.config.hook.pytest_collection_modifyitems(session=session, config=session.config, items=items)
        session.items = items
        session.testscollected = len(items)
        session.config.hook.pytest_collection_finish(session=session)
        return True

    def pytest_deselected(self) -> None:
        self.settings = replace(self.settings, whole=False)

    def pytest_runtestloop(self, session: pytest.Session) -> bool | None:
        """Make several checks at a time; tell of each as soon as it is over."""
        self.expected = {item.nodeid for item in session.items}
        if session.config.option.collectonly:
            return None  # pytest does that
        turns = Turns(session.items, self.settings.failed)
        for item in self._as_completed(self.pool.submit(turns.make_next) for _ in session.items):
            self._add(item)
            if session.shouldfail:  # by -x or --maxfail
                self.settings = replace(self.settings, whole=False)
                raise session.Failed(session.shouldfail)
        for file in self.files:
            if reasons := blind_spots([each for each in self.outcomes if each.file == file.label]):
                item = file.unjudged(UNJUDGED, "; ".join(reasons))
                item.make()
                self.expected.add(item.nodeid)
                self._add(item)
        return True

    def _as_completed(self, futures: Iterable[Future[Value]]) -> Iterator[Value]:
        """Yield their results. Meanwhile, print warnings and progress."""
        pending = list(futures)
        while pending:
            done, _ = wait(pending, POLL_S, FIRST_COMPLETED)
            self._write(*self.log.new_lines())
            for future in [each for each in pending if each in done]:
                pending.remove(future)
                yield future.result()
            self._show_progress()

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_makereport(self, item: CheckItem, call: pytest.CallInfo[None]) -> None:
        """Report the time of the check as the time of its test."""
        call.duration = item.outcome.result.seconds if call.when == "call" else 0

    def pytest_report_teststatus(self, report: pytest.TestReport) -> tuple[str, str, str]:
        """No dots: ``_show_progress`` says how far it has come."""
        return report.outcome, "", ""

    def _add(self, item: CheckItem) -> None:
        item.config.hook.pytest_runtest_protocol(item=item, nextitem=None)
        self.outcomes.append(item.outcome)
        if not item.outcome.result.harm:  # worse may still come
            self._tell(item.outcome)

    def _show_progress(self) -> None:
        """In a line that changes, or in a new one now and then."""
        if time.monotonic() - self.said < (POLL_S if self.terminal.isatty else SAY_EVERY_S):
            return
        self.said = time.monotonic()
        if self.outcomes:
            left = seconds_left(self.outcomes, self.expected, self.settings.jobs)
            line = f"{len(self.outcomes)} of {len(self.expected)} checks, about {left:.0f} s left"
        elif self.expected:
            line = f"0 of {len(self.expected)} checks, after {self.said - self.began:.0f} s"
        else:
            line = f"importing, and running the calls without faults, for {self.said - self.began:.0f} s"
        if self.terminal.isatty:
            self.terminal.rewrite(line, erase=True)
        else:
            self._write(line)

    def _tell(self, outcome: Outcome) -> None:
        """If it is news. Only the first few are told in full: all are in the report."""
        if outcome in (new := findings(self.outcomes, self.settings.grave)):
            headline, *rest = told(outcome)
            self._write("")
            self.terminal.write_line(headline, bold=True, red=outcome.result.verdict == "wrong")
            short = new.index(outcome) >= PRINTED_PROGRAMS and outcome.result.program and not outcome.result.script
            self._write(*(["    the program is in the report", rest[-1]] if short else rest))

    def _write(self, *lines: str) -> None:
        if lines and self.terminal.isatty:
            self.terminal.rewrite("", erase=True)
            self.terminal.write("\r")
        for line in printable_lines(lines):
            self.terminal.write_line(line)
        self.terminal.flush()

    def pytest_keyboard_interrupt(self) -> None:
        self.is_cut_short = True
        self._write("interrupted: the rest is not tried")

    @pytest.hookimpl(tryfirst=True)
    def pytest_internalerror(self, excinfo: pytest.ExceptionInfo[BaseException]) -> None:
        self.is_cut_short = True
        self.log.add(Notice(Topic.INTERNAL_ERROR, format_internal_error(excinfo.value, "in fencepost gate")))

    @pytest.hookimpl(tryfirst=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        self.context.stopping.set()  # after a failure or Ctrl-C, the running checks end, and no other begins
        self.pool.shutdown(wait=False, cancel_futures=True)
        session.shouldfail = ""  # of this and of Ctrl-C, pytest would print a line of exclamation marks
        self.terminal._report_keyboardinterrupt = lambda: None  # noqa: SLF001
        try:
            self._write(*self.log.new_lines())
            for outcome in filter(lambda each: each.result.harm, findings(self.outcomes, self.settings.grave)):
                self._tell(outcome)
            word = self._verdict()
            session.exitstatus = STATUS[word]
            self._report(word)
        finally:
            self.pool.shutdown()  # until their runners have cleaned up

    def _verdict(self) -> str:
        word = verdict(self.outcomes, len(self.expected), strict=self.settings.strict)
        if self.is_cut_short:
            self.settings = replace(self.settings, whole=False)
            return "invalid" if word == "invalid" else "unknown"
        if word == "valid" and self._contents() != self.before:
            self._write("a file was changed while it was judged")
            return "unknown"
        if self.settings.whole and word != "unknown" and (gone := list(known.gone(self.settings.known, self.outcomes))):
            self._write("", *(f"{name} finds no bug any more: take it out of the known ones" for name in gone))
            return "invalid"
        return word

    def _report(self, word: str) -> None:
        rows = [row for row in table(self.outcomes) if row.technique != UNJUDGED]
        for file in sorted({row.file for row in rows}):
            self._write("", file, *(f"  {row}" for row in rows if row.file == file))
        self._write(*([] if self.settings.strict else advice(self.outcomes)))
        if word == "valid":
            shown = (each for each in self.outcomes if each.result.verdict == "right" and each.result.program)
            self._write(*(line for each in shown for line in ("", f"{each.file} answers:", *each.result.program)))
        if not self.expected and not self.is_cut_short:
            self._write("", "no check has such a name")
        page = report.write(word, self.settings, self.outcomes, self.log.warnings)
        self._write("", f"seed     {self.settings.seed}", f"report   {page}", f"verdict: {word}{caveats(word, rows)}")
        if self.settings.pin:
            self._write("", *known.pinned(self.outcomes, self.settings.project))
        if self.settings.issue:
            self._write(*report.issues(self.outcomes))
