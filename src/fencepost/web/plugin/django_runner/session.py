"""The pytest session within which the project's runner runs."""

import contextlib
import os
import sys
import unittest
from collections.abc import Callable, Generator, Iterator
from types import ModuleType
from typing import Any

import pytest
from django.db import connections
from django.test import TestCase, TransactionTestCase
from django.test.utils import iter_test_cases

from fencepost.base.host import changed_environment
from fencepost.base.patching.attributes import patched
from fencepost.base.pytest_private import check_for_regression_tests
from fencepost.base.unittest_private import check_for_suites, run_suite
from fencepost.web.plugin.configuration import COMMAND
from fencepost.web.plugin.django_runner.command import DEFAULT_PATTERN, ManageCommand
from fencepost.web.plugin.django_runner.items import Nodes, SuiteTest, UnseenResult, label_of
from fencepost.web.plugin.django_runner.regression import RegressionSuite
from fencepost.web.plugin.reporting import ReportingHooks
from fencepost.web.plugin.second_pass import PLUGIN_NAME, REPORTING_PLUGIN, SecondPass

_ENVIRONMENT = {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_ADDOPTS": None, "PYTEST_PLUGINS": None}
_UNUSED_PLUGINS = "cacheprovider faulthandler logging threadexception unittest unraisableexception warnings"
_OVERRIDES = """
    addopts= required_plugins= usefixtures= python_functions=test strict_config=false
    console_output_style=classic verbosity_test_cases=-1
"""
_ARGUMENTS = (
    *("-p_fencepost_pytest", "--noconftest", "--capture=no", "--import-mode=importlib", "--no-header", "--tb=short"),
    *(f"-pno:{name}" for name in _UNUSED_PLUGINS.split()),
    *(f"--override-ini={each}" for each in _OVERRIDES.split()),
    os.curdir,
)
"""These keep pytest and its configuration from changing how the tests run."""


class HostSession:
    """A pytest plugin whose loop is the ``run_tests`` of the project's runner."""

    def __init__(self, command: ManageCommand, run_tests: Callable[[], object]) -> None:
        self.tests_run = 0
        """The part of ``TestResult.testsRun`` that has passed through pytest's hooks."""
        self._command = command
        self._run_tests = run_tests
        self._pid = os.getpid()
        self._environment = contextlib.ExitStack()
        self._loaded: set[str] = set()
        """The ids of the tests of each module that was loaded as a whole."""
        self._reached: set[str] = set()
        self._current: SuiteTest | None = None
        self._has_begun = False
        self._is_filtered = False
        self._is_stopped = False
        self._error: BaseException | None = None

    def run(self) -> int:
        """Return the exit status, or raise what the project's runner has raised."""
        check_for_suites()
        check_for_regression_tests()
        with self._environment:
            self._environment.enter_context(changed_environment(_ENVIRONMENT))
            self._environment.enter_context(patched(sys, "path", [*sys.path]))  # pytest adds its `pythonpath`
            status = pytest.main([*_ARGUMENTS, *self._command.pytest_arguments()], plugins=[self])
        if self._error is not None:
            raise self._error
        return int(status)

    def finish(self) -> None:
        """Run the regression tests and wait for the examination, unless the tests were stopped. This is idempotent."""
        if self._is_stopped:
            return
        unittest.removeHandler()  # it would swallow the first Ctrl-C
        for test in self._regression.take_tests():
            self._run_item(test)
        reporting = self._session.config.pluginmanager.get_plugin(REPORTING_PLUGIN)
        if isinstance(reporting, ReportingHooks):
            reporting.scope.has_all_files &= not self._command.labels and self._command.pattern == DEFAULT_PATTERN
            reporting.scope.has_whole_files = self._reached == self._loaded and not self._is_filtered
            reporting.wait_for_end()

    @pytest.hookimpl(tryfirst=True)
    def pytest_cmdline_main(self, config: pytest.Config) -> None:
        self._environment.close()  # the plugins are loaded, and a test may start a pytest of its own
        config.stash[COMMAND] = self._command

    def pytest_collection(self, session: pytest.Session) -> bool:
        self._session = session
        self._nodes = Nodes(session)
        self._regression = RegressionSuite(session.config, self._nodes)
        session.config.pluginmanager.register(self._regression)
        return True

    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        try:
            with self._following_unittest():
                failures = self._run_tests()
        except SystemExit as stop:  # some runners exit instead of returning
            failures = stop.code
            self._error = stop if failures else None
        except pytest.UsageError:
            raise
        except Exception as error:  # pytest would report it as an internal error
            self._error = error
            raise session.Failed from error
        self.finish()
        if failures and not session.testsfailed:  # as for an error in `tearDownClass`
            session.testsfailed = 1
        if self._is_stopped:
            raise session.Failed if session.testsfailed else session.Interrupted("the tests were stopped")
        return True

    @pytest.fixture(scope="class", autouse=True)
    def _set_up_class(self) -> None:
        """As under pytest, ``setUpClass`` is a fixture of the first test that needs it, and outlives that test."""
        if self._current is not None:
            self._current.set_up()

    @pytest.hookimpl(wrapper=True)
    def pytest_report_teststatus(self) -> Generator[None, Any, Any]:
        """Leave it to Django to show the progress."""
        category, _, word = yield
        return category, "", word if self._current is None else ""

    @contextlib.contextmanager
    def _following_unittest(self) -> Iterator[None]:
        """Patch the base classes, since the project's runner may create any loader and any suite."""
        plain_load = unittest.TestLoader.loadTestsFromModule
        plain_run = unittest.TestSuite.run

        def load(loader: unittest.TestLoader, module: ModuleType, **options: Any) -> unittest.TestSuite:
            suite = plain_load(loader, module, **options)
            if self._is_nested:
                return suite
            self._is_filtered |= bool(loader.testNamePatterns)
            self._loaded.update(case.id() for case in iter_test_cases([suite]))
            originals = self._regression.collect(module, loader)
            return unittest.TestSuite([suite, *originals]) if originals else suite

        def run(suite: unittest.TestSuite, result: unittest.TestResult, debug: bool = False) -> unittest.TestResult:  # noqa: FBT001, FBT002 - unittest's signature
            if self._is_nested or debug:
                return plain_run(suite, result, debug)
            self._prepare_second_pass(suite)
            run_suite(suite, result, lambda case: self._run_test(SuiteTest(case, suite, result)))
            self._is_stopped |= result.shouldStop
            return result

        with patched(unittest.TestLoader, "loadTestsFromModule", load), patched(unittest.TestSuite, "run", run):
            yield

    def _prepare_second_pass(self, suite: unittest.TestSuite) -> None:
        """Fork before the first test. The databases exist by then, and a later pass uses them as it finds them."""
        second_pass = self._session.config.pluginmanager.get_plugin(PLUGIN_NAME)
        if self._has_begun or not isinstance(second_pass, SecondPass):
            return
        self._has_begun = True
        cases = list(iter_test_cases([suite]))
        may_flush = any(isinstance(each, TransactionTestCase) and not isinstance(each, TestCase) for each in cases)
        if may_flush and not all(each.vendor == "sqlite" and each.is_in_memory_db() for each in connections.all()):
            return  # a flush removes the rows of the migrations for good, so there is only one pass
        connections.close_all()  # a fork must not share them; one to a database in memory stays open
        second_pass.prepare(lambda includes: self._run_again(cases, includes))

    def _run_again(self, cases: list[unittest.TestCase], includes: Callable[[str], bool]) -> None:
        """Run some of the tests in a fork, with a result that nobody sees."""
        self._pid = os.getpid()
        suite = unittest.TestSuite()
        result = UnseenResult()
        suite.addTests([case for case in cases if includes(self._nodes.item(SuiteTest(case, suite, result)).nodeid)])
        suite.run(result)

    @property
    def _is_nested(self) -> bool:
        """Whether the caller is a test that uses unittest itself, or a fork."""
        return self._current is not None or os.getpid() != self._pid

    def _run_test(self, test: SuiteTest) -> None:
        item = self._nodes.item(test)
        self._reached.add(test.case.id())
        if label := label_of(test.case):
            self._command.labels_of_tests[item.nodeid] = label
        before = test.result.testsRun
        self._current = test
        try:
            self._run_item(item)
        except KeyboardInterrupt:  # the project's runner may catch it
            self._is_stopped = True
            raise
        finally:
            self._current = None
        self.tests_run += test.result.testsRun - before

    def _run_item(self, item: pytest.Item) -> None:
        self._session.testscollected += 1
        item.ihook.pytest_runtest_protocol(item=item, nextitem=None)
