"""All uses of the private attributes of unittest's suites and results. See ``fencepost.base.private``."""

import unittest
from collections.abc import Callable
from typing import Any

from fencepost.base.private import Library

# ruff: noqa: SLF001 - that is what this module is for

UNITTEST = Library("Python", "unittest")


def check_for_suites() -> None:
    UNITTEST.require(unittest.TestSuite, "_handleModuleFixture", "_handleModuleTearDown", "_handleClassSetUp")
    UNITTEST.require(unittest.TestSuite, "_tearDownPreviousClass", "_cleanup", "_removeTestAtIndex")
    UNITTEST.require(unittest.TestResult, "_testRunEntered", "_previousTestClass", "_moduleSetUpFailed")


def run_suite(suite: Any, result: Any, run_test: Callable[[unittest.TestCase], None]) -> None:
    """Do what ``TestSuite.run`` does, but leave it to ``run_test`` to call ``set_up_class`` and then the test."""
    is_outermost = not result._testRunEntered
    result._testRunEntered = True
    for index, test in enumerate(suite):
        if result.shouldStop:
            break
        if hasattr(test, "__iter__"):
            test(result)
        else:
            suite._tearDownPreviousClass(test, result)
            run_test(test)
        if suite._cleanup:
            suite._removeTestAtIndex(index)
    if is_outermost:
        suite._tearDownPreviousClass(None, result)
        suite._handleModuleTearDown(result)
        result._testRunEntered = False


def set_up_class(suite: Any, test: unittest.TestCase, result: Any) -> bool:
    """Set up the module and the class of a test, unless the previous test has. Return whether the test may run."""
    suite._handleModuleFixture(test, result)
    suite._handleClassSetUp(test, result)
    result._previousTestClass = test.__class__
    return not (getattr(test.__class__, "_classSetupFailed", False) or result._moduleSetUpFailed)
