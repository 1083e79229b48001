"""Turns the files and checks on the command line into pytest's nodes.

This replaces pytest's own collection, which would refuse a path with brackets, and would let ``-k`` match the names of
files and directories.
"""

import os
import re
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from fencepost.base.errors import ConfigError
from fencepost.base.notices import Notice
from fencepost.gate.plugin.known import is_known, known_name
from fencepost.gate.plugin.settings import GateSettings
from fencepost.gate.report import messages
from fencepost.gate.report.outcomes import UNJUDGED, CheckOutcome
from fencepost.gate.report.presentation import outcome_text
from fencepost.gate.report.verdict import passes
from fencepost.gate.results import SEARCH, Check, Result, Status
from fencepost.gate.runner import RunnerContext
from fencepost.gate.runner.pool import RunnerPool
from fencepost.gate.runner.protocol import Ready

NUMBER_SIGN = "\N{MASCULINE ORDINAL INDICATOR}"  # pytest allows only letters and a few signs, and this is a letter
WHOLE_FILE = ""
"""The selector of a ``FILE`` that is not followed by ``::CHECK``."""
SEARCH_CHECK = Check("guarantees", SEARCH)


class TargetFile(pytest.File):
    """A file under test.

    The checks of a queue follow from its search. While that is under way, ``collect`` yields only those that may fail
    already, so that the first finding need not wait. Call it again after each ``SearchTurn`` and each such check.
    """

    def __init__(
        self, *, label: str, selectors: Sequence[str], settings: GateSettings, context: RunnerContext, **keywords: Any
    ) -> None:
        super().__init__(**keywords)
        self.label = label  # the name of the file in reports
        self.settings = settings
        self.ready = Ready(checks=[], extra_checks=[], techniques={})
        self._selectors = selectors  # what follows "::" on the command line: a technique, or the name of a check
        self._context = context
        self._exercise = settings.exercises.get(str(self.path))
        self._error: ConfigError | None = None
        self._tried_early: dict[str, bool] = {}  # by the name of a check: whether it has failed
        self._search_s = 0.0
        run_settings = replace(
            settings.acceptance.added_to(settings.run_settings, self.path),
            exercise=self._exercise,
            effort=settings.effort,
            starts_with_saved=all(selector.endswith("]") for selector in selectors),  # each names a single check
        )
        self.runners = RunnerPool(self.path, run_settings, context)
        self.config.add_cleanup(self.runners.close)

    def load(self) -> None:
        """Start the first runner, which knows the checks of the file. Call this before ``collect``."""
        try:
            with self.runners.borrow() as runner:
                self.ready = runner.ready
        except ConfigError as error:
            self._error = error

    @property
    def needs_search(self) -> bool:
        """Whether the search of a queue must go on, because not every selected check has failed without it."""
        has_failed = [self._tried_early.get(selector) for selector in self._selectors]
        return self.ready.searchers > 0 and not self._error and not all(has_failed)

    def search_turns(self) -> list[SearchTurn]:
        count = min(self.settings.jobs, self.ready.searchers) if self.needs_search else 0
        return [SearchTurn(self, self.ready) for _ in range(count)]

    def end_turn(self, turn: SearchTurn) -> bool:
        """Take over the outcome of a turn. Return False if it was not needed, or another turn has ended first."""
        self._search_s += turn.seconds
        if isinstance(turn.outcome, ConfigError):
            self._error = self._error or turn.outcome
        elif turn.outcome and turn.start is self.ready:
            self.ready = turn.outcome
        else:
            return False
        return True

    def counts(self, item: CheckItem) -> bool:
        """Return whether the outcome of a check stands. One that has not failed early runs again after the search."""
        if not item.ready.searchers or item.check.technique == UNJUDGED:
            return True
        has_failed = self._tried_early[item.name] = item.outcome.result.status is Status.FAILED
        return has_failed

    def collect(self) -> Iterator[CheckItem]:
        if self._error:
            yield self.unjudged_item(Result.from_config_error(self._error))
            return
        for selector in self._selectors:
            selected = self._checks_of(selector)
            if self.ready.searchers:
                selected = [check for check in selected if check.name not in self._tried_early]
            elif not selected:
                message = messages.unknown_check(self.label, selector, _similar_names(selector, self.ready.checks))
                yield self.unjudged_item(Result(Status.ERROR, message), name=selector)
            for check in selected:
                yield CheckItem.from_parent(self, name=check.name, file=self, check=check)

    @property
    def selected_names(self) -> list[str]:
        return [check.name for selector in self._selectors for check in self._checks_of(selector)]

    def _checks_of(self, selector: str) -> list[Check]:
        named_extras = [check for check in self.ready.extra_checks if check.name in self._selectors]
        checks = dict.fromkeys([*self.ready.checks, *named_extras])
        return [check for check in checks if selector in (WHOLE_FILE, check.name, check.technique)]

    def unjudged_item(self, error: Result, name: str = UNJUDGED) -> CheckItem:
        """Return an item that runs nothing, and only reports why the file has no verdict."""
        return CheckItem.from_parent(
            self, name=name, file=self, check=Check(UNJUDGED, part=""), result=error.printable()
        )

    def run_check(self, check: Check, test_id: str, survey: str) -> Result:
        """Run a check, and turn any exception into a result. Several threads may call this at the same time."""
        try:
            result = self.runners.run(check, survey)
        except ConfigError as error:
            return Result.from_config_error(error)
        except Exception as error:  # noqa: BLE001 - a bug in Fencepost must not stop the other checks
            self._context.on_notice(Notice.internal_error(error, f"in {test_id}"))
            return Result(Status.ERROR, messages.internal_error(error)).printable()
        if check.name == SEARCH_CHECK.name:
            result = replace(result, seconds=result.seconds + self._search_s)
        if is_known(self.settings.known, self.path, check.technique, result):
            return replace(result, status=Status.KNOWN)
        return result

    def make_outcome(self, test_id: str, check: Check, result: Result) -> CheckOutcome:
        """Add to a result what the reports need to know about this file."""
        arguments = list(self.settings.arguments_to_repeat)
        if self._exercise:
            arguments += [f"--{self._exercise}", self.nodeid]
        technique = self.ready.techniques.get(check.technique)
        summary = technique.summary if technique else ""
        name = known_name(self.path, check.technique, result, self.settings.project)
        outcome = CheckOutcome(test_id, check, result, self.label, arguments, summary, known_name=name)
        return self.settings.acceptance.judge(outcome, self.path, accept_all=self.settings.accept).unless_contradicted()


@dataclass(eq=False)
class SearchTurn:
    """One runner's share of a queue's search, up to the next point at which there is more to show."""

    file: TargetFile
    start: Ready
    outcome: Ready | ConfigError | None = None
    """None if the turn was not needed."""
    seconds: float = 0
    nodeid: str = ""
    check: Check = SEARCH_CHECK

    @property
    def path(self) -> Path:
        return self.file.path

    def execute(self) -> None:
        if self.start is not self.file.ready or not self.file.needs_search:
            return
        try:
            with self.file.runners.borrow() as runner:
                started = time.monotonic()
                self.outcome = runner.follow(self.start.survey, goes_on=True)
                self.seconds = time.monotonic() - started
        except ConfigError as error:
            self.outcome = error


class CheckItem(pytest.Item):
    """One check as a test.

    pytest runs tests one at a time, but checks run in parallel. So a worker thread calls ``execute`` first, and
    ``runtest`` later only passes the outcome on to pytest.
    """

    outcome: CheckOutcome
    """Set by ``execute``."""

    def __init__(self, *, file: TargetFile, check: Check, result: Result | None = None, **keywords: Any) -> None:
        super().__init__(**keywords)
        self.file = file
        self.ready = file.ready
        self.check = replace(check, seed=file.settings.seed, effort=file.settings.effort)
        self._fixed_result = result

    def execute(self) -> None:
        result = self._fixed_result or self.file.run_check(self.check, self.nodeid, self.ready.survey)
        self.outcome = self.file.make_outcome(self.nodeid, self.check, result)

    def runtest(self) -> None:
        strict = self.file.settings.strict
        if not passes(self.outcome.result.status, strict=strict):
            pytest.fail(outcome_text(self.outcome, strict=strict), pytrace=False)


def target_files(
    session: pytest.Session, selections: Iterable[str], settings: GateSettings, context: RunnerContext
) -> list[TargetFile]:
    """Return a node for each file in these selections, each of which is ``FILE`` or ``FILE::CHECK``."""
    selectors_by_path: dict[Path, list[str]] = {}
    for selection in selections:
        name, _, selector = selection.partition("::")
        selectors_by_path.setdefault(Path(os.path.abspath(name)), []).append(selector)

    root = session.config.rootpath
    base_names = Counter(path.name for path in selectors_by_path)
    files = []
    for path, selectors in selectors_by_path.items():
        nodeid = str(path.relative_to(root) if path.is_relative_to(root) else path)
        file = TargetFile.from_parent(
            session,
            path=path,
            nodeid=nodeid,
            name="",  # empty, so that -k cannot match it
            label=path.name if base_names[path.name] == 1 else nodeid,
            selectors=selectors,
            settings=settings,
            context=context,
        )
        files.append(file)
    return files


def adapt_keywords(expression: str, items: Sequence[CheckItem]) -> str:
    """Return the expression of ``-k`` in a form that pytest accepts, and prepare the items for it.

    A word may contain the ``#`` of a failpoint. It also matches file paths, but only if it matches no check name.
    """
    for item in items:
        item.extra_keyword_matches.add(item.name.replace("#", NUMBER_SIGN))
    for word in re.findall(r"[^\s()]+", expression.lower()):
        if any(word in item.name.lower() for item in items):
            continue
        for item in items:
            if word in item.file.nodeid.lower():
                item.extra_keyword_matches.add(word)
    return expression.replace("#", NUMBER_SIGN)


def _similar_names(selector: str, checks: Sequence[Check]) -> list[str]:
    """Return the names of the checks of the technique that was asked for, or else of all checks."""
    names = [check.name for check in checks]
    technique = selector.partition("[")[0]
    return [name for name in names if name.startswith(technique)] or names
