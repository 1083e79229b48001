"""Turns the files and checks on the command line into pytest's nodes.

This replaces pytest's own collection, which would refuse a path with brackets, and would let ``-k`` match the names of
files and directories.
"""

import os
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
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
from fencepost.gate.results import Check, GuaranteeTable, Result, Status
from fencepost.gate.runner import Runner, RunnerContext
from fencepost.gate.runner.protocol import TechniqueInfo

NUMBER_SIGN = "\N{MASCULINE ORDINAL INDICATOR}"  # pytest allows only letters and a few signs, and this is a letter
WHOLE_FILE = ""
"""The selector of a ``FILE`` that is not followed by ``::CHECK``."""


class TargetFile(pytest.File):
    """A file under test. It reuses its runners, and starts another one whenever all of them are busy."""

    def __init__(
        self, *, label: str, selectors: Sequence[str], settings: GateSettings, context: RunnerContext, **keywords: Any
    ) -> None:
        super().__init__(**keywords)
        self.label = label  # the name of the file in reports
        self.settings = settings
        self.guarantees: GuaranteeTable | None = None
        self._selectors = selectors  # what follows "::" on the command line: a technique, or the name of a check
        self._context = context
        self._exercise = settings.exercises.get(str(self.path))
        self._idle_runners: list[Runner] = []
        self._techniques: dict[str, TechniqueInfo] = {}
        self._is_known_to_repeat = False
        self._survey = ""
        self._load_error: ConfigError | None = None

    def load(self) -> None:
        """Start the first runner, which knows the checks of the file. Call this before ``collect``."""
        try:
            runner = self._start_runner()
        except ConfigError as error:
            self._load_error = error
        else:
            self._idle_runners.append(runner)
            self._techniques = runner.techniques
            self._is_known_to_repeat = not runner.must_repeat
            self._survey = runner.survey
            self.guarantees = runner.guarantees

    def collect(self) -> Iterator[CheckItem]:
        if self._load_error:
            yield self.unjudged_item(Result.from_config_error(self._load_error))
            return
        runner = self._idle_runners[0]
        named_extras = [check for check in runner.extra_checks if check.name in self._selectors]
        checks = list(dict.fromkeys([*runner.checks, *named_extras]))
        for selector in self._selectors:
            selected = [check for check in checks if selector in (WHOLE_FILE, check.name, check.technique)]
            if not selected:
                message = messages.unknown_check(self.label, selector, _similar_names(selector, checks))
                yield self.unjudged_item(Result(Status.ERROR, message), name=selector)
            for check in selected:
                yield CheckItem.from_parent(self, name=check.name, file=self, check=check)

    def unjudged_item(self, error: Result, name: str = UNJUDGED) -> CheckItem:
        """Return an item that runs nothing, and only reports why the file has no verdict."""
        return CheckItem.from_parent(
            self, name=name, file=self, check=Check(UNJUDGED, part=""), result=error.printable()
        )

    def run_check(self, check: Check, test_id: str) -> Result:
        """Run a check, and turn any exception into a result. Several threads may call this at the same time."""
        try:
            runner = self._take_runner()
            result = runner.run(check)
        except ConfigError as error:
            return Result.from_config_error(error)
        except Exception as error:  # noqa: BLE001 - a bug in Fencepost must not stop the other checks
            self._context.on_notice(Notice.internal_error(error, f"in {test_id}"))
            return Result(Status.ERROR, messages.internal_error(error)).printable()
        self._idle_runners.append(runner)
        if is_known(self.settings.known, self.path, check.technique, result):
            return replace(result, status=Status.KNOWN)
        return result

    def make_outcome(self, test_id: str, check: Check, result: Result) -> CheckOutcome:
        """Add to a result what the reports need to know about this file."""
        arguments = list(self.settings.arguments_to_repeat)
        if self._exercise:
            arguments += [f"--{self._exercise}", self.nodeid]
        technique = self._techniques.get(check.technique)
        summary = technique.summary if technique else ""
        name = known_name(self.path, check.technique, result, self.settings.project)
        outcome = CheckOutcome(test_id, check, result, self.label, arguments, summary, known_name=name)
        return self.settings.acceptance.judge(outcome, self.path, accept_all=self.settings.accept).unless_contradicted()

    def _take_runner(self) -> Runner:
        try:
            return self._idle_runners.pop()  # atomic, unlike a test for emptiness followed by a pop
        except IndexError:
            return self._start_runner()

    def _start_runner(self) -> Runner:
        settings = self.settings.acceptance.added_to(self.settings.run_settings, self.path)
        settings = replace(
            settings,
            exercise=self._exercise,
            effort=self.settings.effort,
            is_known_to_repeat=self._is_known_to_repeat,
            survey=self._survey,
        )
        runner = Runner(self.path, settings, self._context)
        self.config.add_cleanup(runner.close)
        return runner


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
        self.check = replace(check, seed=file.settings.seed, effort=file.settings.effort)
        self._fixed_result = result

    def execute(self) -> None:
        result = self._fixed_result or self.file.run_check(self.check, self.nodeid)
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
