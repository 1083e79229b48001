"""Turns the files and checks on the command line into pytest's nodes.

pytest's own collection would refuse a path with brackets, and let ``-k`` match the names of files and directories.
"""

import os
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from fencepost.cli import known
from fencepost.errors import ConfigError
from fencepost.notices import Notice, Topic, format_internal_error
from fencepost.report.verdict import UNJUDGED, Outcome, Settings
from fencepost.runner import Check, Context, Result, Runner


class SystemFile(pytest.File):
    """A file under test, with a runner for each of its checks that are made at the same time."""

    settings: Settings
    context: Context
    label: str  # its name in reports
    asked: list[str]  # what follows "::" on the command line; "" is the whole file
    idle: list[Runner]
    refusal: ConfigError | None = None

    def start(self) -> None:
        """Start its first runner, which says what checks there are."""
        try:
            self.idle.append(self._new_runner())
        except ConfigError as error:
            self.refusal = error

    def collect(self) -> Iterator[pytest.Item]:
        if self.refusal:
            yield self.unjudged(UNJUDGED, str(self.refusal), self.refusal.program)
            return
        checks = {_name(check): check for check in self.idle[0].checks}
        checks |= {_name(check): check for check in self.idle[0].others if _name(check) in self.asked}
        for asked in self.asked:
            matching = {name: check for name, check in checks.items() if asked in ("", name, check.technique)}
            if not matching:
                there = [name for name in checks if name.startswith(asked.partition("[")[0])] or checks
                yield self.unjudged(asked, f"there is no check {asked}, but {', '.join(there)}")
            for name, check in matching.items():
                yield self._item(name, check, self._run)

    def unjudged(self, name: str, headline: str, program: Sequence[str] = ()) -> "CheckItem":
        """An item that only says why the file has no verdict."""
        result = Result("unknown", headline, program=list(program)).printable()
        return self._item(name, Check(UNJUDGED, ""), lambda _: result)

    def _item(self, name: str, check: Check, run: Callable[[Check], Result]) -> "CheckItem":
        item: CheckItem = CheckItem.from_parent(self, name=name)
        item.file = self
        item.check = replace(check, seed=self.settings.seed, effort=self.settings.effort)
        item.run = run
        return item

    def _new_runner(self) -> Runner:
        runner = Runner(self.path, self.settings.exercises.get(str(self.path), ""), self.context)
        self.config.add_cleanup(runner.close)
        return runner

    def _run(self, check: Check) -> Result:
        try:
            runner = self.idle.pop()
        except IndexError:
            runner = self._new_runner()
        result = runner.run(check)
        self.idle.append(runner)
        return result


class CheckItem(pytest.Item):
    """One check, as a test. It is made before pytest asks for it, and beside others."""

    file: SystemFile
    check: Check
    run: Callable[[Check], Result]
    outcome: Outcome

    def make(self) -> None:
        settings = self.file.settings
        try:
            result = self.run(self.check)
        except ConfigError as error:
            result = Result("unknown", str(error), program=list(error.program))
        except Exception as error:  # noqa: BLE001 - nobody would hear of it in this thread
            self.file.context.on_notice(Notice(Topic.INTERNAL_ERROR, format_internal_error(error, f"in {self.nodeid}")))
            result = Result("unknown", f"internal error: {type(error).__name__}: {error}").printable()
        is_known = any(known.names(name, self.path, self.check.technique) for name in settings.known)
        if result.verdict == "wrong" and is_known:
            result = replace(result, verdict="known")
        arguments = list(settings.arguments)
        if exercise := settings.exercises.get(str(self.path)):
            arguments += [f"--{exercise}", self.file.nodeid]
        self.outcome = Outcome(self.nodeid, self.check, result, self.file.label, tuple(arguments))

    def runtest(self) -> None:
        if self.outcome.result.verdict in self.file.settings.grave:
            pytest.fail("\n".join([self.outcome.result.headline, *self.outcome.result.program]), pytrace=False)


def _name(check: Check) -> str:
    return f"{check.technique}[{check.part}]"


def system_files(
    session: pytest.Session, words: Iterable[str], settings: Settings, context: Context
) -> list[SystemFile]:
    """A node for each file among these words, each of which is ``FILE`` or ``FILE::CHECK``."""
    root = session.config.rootpath
    files: dict[Path, SystemFile] = {}
    for word in words:
        name, _, asked = word.partition("::")
        path = Path(os.path.abspath(name))
        if path not in files:
            nodeid = str(path.relative_to(root) if path.is_relative_to(root) else path)
            # Without a name, as -k would match it.
            files[path] = file = SystemFile.from_parent(session, path=path, nodeid=nodeid, name="")
            file.settings, file.context, file.asked, file.idle = settings, context, [], []
        files[path].asked.append(asked)
    base_names = Counter(path.name for path in files)
    for path, file in files.items():
        file.label = path.name if base_names[path.name] == 1 else file.nodeid
    return list(files.values())


def let_keywords_match_paths(expression: str, items: Sequence[CheckItem]) -> None:
    """A word of ``-k`` that is in the name of no check selects the files that have it in their paths."""
    for word in re.findall(r"[^\s()]+", expression.lower()):
        if not any(word in item.name.lower() for item in items):
            for item in items:
                if word in item.file.nodeid.lower():
                    item.extra_keyword_matches.add(word)
