"""Presents the tests of a unittest suite to pytest."""

import contextlib
import os
import sys
import unittest
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest

from fencepost.base.declarations import is_invariant
from fencepost.base.unittest_private import set_up_class
from fencepost.races.values import error_text


class UnseenResult(unittest.TestResult):
    """The result of a later pass. Django reports nothing of it, so it keeps the latest error for Fencepost's report."""

    latest_error = "a failure"

    def addError(self, test: unittest.TestCase, err: Any) -> None:  # noqa: N802 - unittest's name
        super().addError(test, err)
        self.latest_error = error_text(err[1])

    def addFailure(self, test: unittest.TestCase, err: Any) -> None:  # noqa: N802 - unittest's name
        self.addError(test, err)

    def addSubTest(self, _test: unittest.TestCase, subtest: unittest.TestCase, err: Any) -> None:  # noqa: N802 - unittest's name
        if err is not None:
            self.addError(subtest, err)


@dataclass(frozen=True)
class SuiteTest:
    """A test that its suite has reached. It reports to the result of the project's runner, as it always does."""

    case: unittest.TestCase
    suite: unittest.TestSuite
    result: unittest.TestResult

    def set_up(self) -> None:
        with self._passing_on_outcome():
            may_run = set_up_class(self.suite, self.case, self.result)
        if not may_run:
            pytest.skip("its class or its module was not set up")

    def run(self) -> None:
        with self._passing_on_outcome():
            self.case(self.result)

    @contextlib.contextmanager
    def _passing_on_outcome(self) -> Iterator[None]:
        """Raise the outcome of pytest for what the block adds to the result."""
        failures = self._count_failures()
        skips = len(self.result.skipped)
        expected_failures = len(self.result.expectedFailures)
        yield
        if self._count_failures() > failures:
            message = self.result.latest_error if isinstance(self.result, UnseenResult) else "see Django's report above"
            pytest.fail(message, pytrace=False)
        if len(self.result.skipped) > skips:
            pytest.skip(str(self.result.skipped[-1][1]))
        if len(self.result.expectedFailures) > expected_failures:
            pytest.xfail()

    def _count_failures(self) -> int:
        return len(self.result.failures) + len(self.result.errors) + len(self.result.unexpectedSuccesses)


def label_of(case: unittest.TestCase) -> str | None:
    """Return the label that selects a test. A doctest has none, nor has a test that ``load_tests`` may have made."""
    cls = type(case)
    module = sys.modules.get(cls.__module__)
    is_plain = getattr(module, cls.__name__, None) is cls and not hasattr(module, "load_tests")
    return case.id() if is_plain and hasattr(cls, _name_in_class(case)) else None


def _name_in_class(case: unittest.TestCase) -> str:
    return case.id().removeprefix(f"{type(case).__module__}.{type(case).__qualname__}.")


class Nodes:
    """Creates pytest's nodes for what Django has imported."""

    def __init__(self, session: pytest.Session) -> None:
        self._session = session
        self._conftests: set[Path] = set()

    def item(self, test: SuiteTest) -> pytest.Item:
        cls = type(test.case)
        module = self.module(sys.modules.get(cls.__module__, unittest))
        parent = pytest.Class.from_parent(module, name=cls.__name__)
        parent.obj = cls
        return pytest.Function.from_parent(parent, name=_name_in_class(test.case), callobj=test.run)

    def module(self, module: ModuleType) -> pytest.Module:
        node = self._file(Path(os.path.abspath(getattr(module, "__file__", None) or module.__name__)))
        node.obj = module
        for directory in reversed(node.path.parents):
            conftest = directory / "conftest.py"
            if directory.is_relative_to(node.config.rootpath) and conftest not in self._conftests:
                self._conftests.add(conftest)
                self._register_invariants(conftest)
        return node

    def _file(self, path: Path) -> pytest.Module:
        node_id = os.path.relpath(path, self._session.config.rootpath)  # pytest has none for a file outside of it
        return pytest.Module.from_parent(self._session, path=path, nodeid=node_id)

    def _register_invariants(self, conftest: Path) -> None:
        """Register a plugin that has the invariants of a conftest.py, without its hooks and fixtures.

        The file is imported only if it mentions invariants, since it may configure Django in another way.
        """
        if not conftest.is_file() or b"invariant" not in conftest.read_bytes():
            return
        try:
            members = vars(self._file(conftest).obj)
        except Exception as error:  # noqa: BLE001 - it is the project's code
            raise pytest.UsageError(f"cannot import the invariants of {conftest} ({error_text(error)})") from None
        plugin = ModuleType(str(conftest))
        plugin.__file__ = str(conftest)
        vars(plugin).update({name: value for name, value in members.items() if is_invariant(value)})
        self._session.config.pluginmanager.register(plugin)
