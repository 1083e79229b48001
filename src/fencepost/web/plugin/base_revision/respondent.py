"""The side of the run on the base revision. It gets the option ``--fencepost-respond-to``, with an ``Errand``."""

import pickle
import sys
from collections.abc import Collection, Generator, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

import pytest

from fencepost.base.text import one_line
from fencepost.web.data.options import Topic
from fencepost.web.plugin.base_revision.surroundings import imported_files, imported_packages
from fencepost.web.regression.originals import own_node_id
from fencepost.web.reporting.base_revision import Survey
from fencepost.web.reporting.report import Report

OPTION = "--fencepost-respond-to"


@dataclass(frozen=True, kw_only=True)
class Errand:
    """What the run is to do, and a private directory through which it answers."""

    directory: Path
    root: Path
    """The copy of the project."""
    tests: Sequence[str]
    focus: Collection[Topic]
    new_modules: Mapping[Path, bytes]
    """The modules that the pull request has changed, with their new contents. The run must import none of them."""
    new_requirements: Mapping[str, str]
    """The file in which the pull request has named each of these packages. The run must not import those, either."""

    def save(self) -> None:
        (self.directory / "errand").write_bytes(pickle.dumps(self))

    @classmethod
    def load(cls, directory: Path) -> Self:
        errand: Self = pickle.loads((directory / "errand").read_bytes())  # noqa: S301 - the parent has written it
        return errand

    def answer(self, survey: Survey) -> None:
        (self.directory / "survey").write_bytes(pickle.dumps(survey))

    def invalidate(self, problem: str) -> None:
        """Say that the survey proves nothing. Any worker of pytest-xdist may do that."""
        (self.directory / "objection").write_text(problem, encoding="utf-8")

    def survey(self) -> Survey | None:
        """Return the answer, if the run has got that far."""
        if (objection := self.directory / "objection").exists():
            return Survey(problem=objection.read_text(encoding="utf-8"))
        try:
            survey: Survey = pickle.loads((self.directory / "survey").read_bytes())  # noqa: S301 - from the child
        except OSError, EOFError, pickle.UnpicklingError:
            return None
        return survey


class Respondent:
    """A pytest plugin that narrows the user's command to an errand."""

    def __init__(self, config: pytest.Config, errand: Errand) -> None:
        """Override the options. Call this before they are read."""
        self.focus = errand.focus
        self._errand = errand
        vars(config.option).update(
            fencepost_accept=False,
            fencepost_changed=None,
            fencepost_pairs=sys.maxsize,  # a sample might leave out the very pair in question
            fencepost_results=errand.directory / "results",
            fencepost_shard=None,
            fencepost_try_fixes=False,
            continue_on_collection_errors=True,
            maxfail=0,
        )

    @pytest.hookimpl(tryfirst=True)
    def pytest_collection(self, session: pytest.Session) -> None:
        """Collect only the files of the tests. The command line may name one that the base lacks."""
        config = session.config
        files = dict.fromkeys(config.rootpath / test.partition("::")[0] for test in self._errand.tests)
        config.args = [str(file) for file in files if file.exists()] or config.args

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> Generator[None]:
        """Keep the order that other plugins choose, but not their selection. pytest-split would split these again."""
        wanted = [item for item in items if one_line(own_node_id(item)) in self._errand.tests]
        yield
        items[:] = [item for item in dict.fromkeys([*items, *wanted]) if item in wanted]

    def pytest_sessionfinish(self) -> None:
        for origin in self._new_modules_in_use():
            self._errand.invalidate(f"its tests import {origin}, which is the changed code")
        requirements = self._errand.new_requirements
        for name in sorted(imported_packages(self._errand.root) & requirements.keys()) if requirements else ():
            self._errand.invalidate(f"its tests import {name}, for which {requirements[name]} has a new line")

    def respond(self, report: Report) -> None:
        survey = Survey.of(report.results, report.scope.outcomes, report.scope.root)
        self._errand.answer(survey if report.scope.is_finished else replace(survey, problem="its tests were stopped"))

    def _new_modules_in_use(self) -> Iterator[Path]:
        """Yield the imported files that the pull request has changed, and installed copies of those."""
        new_modules = self._errand.new_modules
        copies = {(path.name, content) for path, content in new_modules.items() if content.strip()}
        names = {name for name, _ in copies}
        for _, origin in imported_files():
            if not origin.is_file():
                continue
            path = origin.resolve()
            if path in new_modules or (path.name in names and (path.name, path.read_bytes()) in copies):
                yield path


RESPONDENT = pytest.StashKey[Respondent]()


def register_respondent(config: pytest.Config) -> None:
    if directory := config.getoption("fencepost_respond_to"):
        config.stash[RESPONDENT] = Respondent(config, Errand.load(directory))
        config.pluginmanager.register(config.stash[RESPONDENT], "fencepost-respondent")
